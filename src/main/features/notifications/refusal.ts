/** The target is there, and has said no to this notification. It may take others. */
export class Refusal extends Error {
  override readonly name = 'Refusal'
}
