/** The button that invites a new host, and the dialog with the commands for it. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Invitation } from '../../../main/joining/contract.ts'
import { api } from '../../api/cluster.ts'
import { session } from '../../api/session.ts'
import { Button, Copyable, Note } from '../../ui/controls.tsx'
import { Dialog } from '../../ui/dialog.tsx'

export function InviteButton(): VNode | null {
  const [made, setMade] = useState<Invitation | null>(null)
  if (!session.value!.mayOperate) return null
  const invite = async (): Promise<void> => setMade(await api<Invitation>('POST', '/cluster/invitations', { body: {} }))
  return (
    <>
      <Button onClick={invite}>Add a host</Button>
      {made !== null && (
        <Dialog title="Add a host" wide onClose={() => setMade(null)}>
          <p>On the new host, run:</p>
          <Copyable text={made.command} label="Command" />
          <p>Or with Docker:</p>
          <Copyable text={made.dockerCommand} label="Command for Docker" />
          <p>Ports to open: {made.ports.join('; ')}.</p>
          <Note>
            The token works for one host, until {new Date(made.expiresMs).toLocaleTimeString()}. Whoever joins with it
            gets all secrets of the cluster.
          </Note>
          {made.warnings.map((text) => (
            <Note key={text} kind="warn">
              {text}
            </Note>
          ))}
        </Dialog>
      )}
    </>
  )
}
