import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { changePassword } from '../api/session.ts'
import { TextField } from '../ui/controls.tsx'
import { Dialog } from '../ui/dialog.tsx'
import { toast } from '../ui/toast.tsx'

export function PasswordDialog({ onClose }: { onClose: () => void }): VNode {
  const [before, setBefore] = useState('')
  const [next, setNext] = useState('')
  return (
    <Dialog
      title="Change your password"
      onClose={onClose}
      submit={{
        text: 'Change',
        run: async () => {
          await changePassword(before, next)
          toast('Your password is changed.')
          onClose()
        },
      }}
    >
      <TextField
        label="Old password"
        type="password"
        required
        autocomplete="current-password"
        value={before}
        onInput={setBefore}
      />
      <TextField
        label="New password"
        type="password"
        required
        autocomplete="new-password"
        value={next}
        onInput={setNext}
        hint="10 characters or more. Your other sessions end, so you must sign in again there."
      />
    </Dialog>
  )
}
