/**
 * Dialogs use the browser's <dialog>, which keeps the focus inside and closes with Escape. A click beside a dialog does
 * not close it. Otherwise, people would lose what they have typed if they select text and release the mouse outside.
 */
import { signal } from '@preact/signals'
import type { ComponentChildren, RefObject, VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { messageOf } from '../api/http.ts'
import { Button, Note } from './controls.tsx'

interface DialogProps {
  title: string
  onClose: () => void
  wide?: boolean
  children: ComponentChildren
  /** Makes the dialog a form. If `run` fails, the form shows the error. */
  submit?: { text: string; run: () => Promise<void>; danger?: boolean; disabled?: boolean }
}

interface ModalProps {
  ref: RefObject<HTMLDialogElement | null>
  onCancel: (event: Event) => void
  onClose: (event: Event) => void
}

/** Keeps a <dialog> open while its component is on the page. Returns the attributes for that element. */
export function useModal(onClose: () => void): ModalProps {
  const ref = useRef<HTMLDialogElement>(null)
  const isClosed = useRef(false)
  // Open the dialog in a layout effect. That runs before the next key press, so no typed character is lost.
  useLayoutEffect(() => {
    const dialog = ref.current!
    dialog.showModal()
    // Closing gives the focus back to the element that had it before. Removing the dialog does not.
    return () => dialog.close()
  }, [])
  // Escape sends `cancel` at once, and `close` later, when another dialog may be open already. So only the first event
  // counts. Some browsers skip `cancel`, and a file input inside the dialog sends a `cancel` of its own.
  const close = (event: Event): void => {
    if (event.target !== ref.current || isClosed.current) return
    isClosed.current = true
    onClose()
  }
  return { ref, onCancel: close, onClose: close }
}

export function Dialog({ title, onClose, wide = false, children, submit }: DialogProps): VNode {
  const modal = useModal(onClose)
  const [busy, setBusy] = useState(false)
  const [error, setError] = useState('')
  useLayoutEffect(() => {
    const dialog = modal.ref.current!
    dialog.querySelector<HTMLElement>('.dialog-body :is(input, textarea, select, button):not(:disabled)')?.focus()
  }, [modal.ref])
  const run = async (event: Event): Promise<void> => {
    event.preventDefault()
    setBusy(true)
    setError('')
    try {
      await submit!.run()
    } catch (problem) {
      setError(messageOf(problem))
    } finally {
      setBusy(false)
    }
  }
  const body = (
    <div class="dialog-body">
      {children}
      {error !== '' && <Note kind="bad">{error}</Note>}
    </div>
  )
  return (
    <dialog {...modal} class={wide ? 'wide' : ''} aria-label={title}>
      <div class="dialog-head">
        <h2 class="grow">{title}</h2>
        <Button kind="plain" icon="close" aria-label="Close" onClick={onClose} />
      </div>
      {submit === undefined ? (
        body
      ) : (
        <form onSubmit={(event) => void run(event)} style={{ display: 'contents' }}>
          {body}
          <div class="dialog-foot">
            <Button onClick={onClose}>Cancel</Button>
            <Button
              type="submit"
              kind={submit.danger === true ? 'danger primary' : 'primary'}
              busy={busy}
              disabled={submit.disabled === true}
            >
              {submit.text}
            </Button>
          </div>
        </form>
      )}
    </dialog>
  )
}

interface Question {
  title: string
  text: ComponentChildren
  action: string
  run: () => Promise<void>
}
const question = signal<Question | null>(null)

/** Asks the user to confirm an action. */
export function confirm(asked: Question): void {
  question.value = asked
}

export function Confirmation(): VNode | null {
  if (question.value === null) return null
  const { title, text, action, run } = question.value
  const close = (): void => {
    question.value = null
  }
  return (
    <Dialog title={title} onClose={close} submit={{ text: action, danger: true, run: () => run().then(close) }}>
      <p class="muted">{text}</p>
    </Dialog>
  )
}
