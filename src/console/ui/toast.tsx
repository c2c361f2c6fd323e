/** Toasts: short messages in a corner of the page that show the result of an action. */
import { signal } from '@preact/signals'
import type { VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { Icon } from './icons.tsx'

interface Toast {
  id: number
  text: string
  kind: 'good' | 'bad'
}

const SHOWN_MS = { good: 4000, bad: 12_000 }
const toasts = signal<Toast[]>([])
let lastId = 0

export function toast(text: string, kind: Toast['kind'] = 'good'): void {
  const id = ++lastId
  toasts.value = [...toasts.value.filter((one) => one.text !== text).slice(-3), { id, text, kind }]
  setTimeout(() => close(id), SHOWN_MS[kind])
}

const close = (id: number): void => {
  toasts.value = toasts.value.filter((one) => one.id !== id)
}

/** The toasts are in a popover, because a popover appears above open dialogs. */
export function Toasts(): VNode {
  const box = useRef<HTMLDivElement>(null)
  const shown = toasts.value
  useEffect(() => {
    if (box.current === null) return
    if (box.current.matches(':popover-open')) box.current.hidePopover()
    if (shown.length > 0) box.current.showPopover()
  }, [shown])
  return (
    <div class="toasts" ref={box} popover="manual" role="status" aria-live="polite">
      {shown.map(({ id, text, kind }) => (
        <div key={id} class={`toast ${kind}`}>
          <Icon name={kind === 'good' ? 'check' : 'warning'} />
          <span class="grow">{text}</span>
          <button type="button" aria-label="Close" onClick={() => close(id)}>
            <Icon name="close" size={14} />
          </button>
        </div>
      ))}
    </div>
  )
}
