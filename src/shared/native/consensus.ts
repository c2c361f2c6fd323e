/**
 * This process's voter in a Raft group that holds one text (native/consensus). The caller carries the messages between
 * the voters.
 */

export interface VoterMessage {
  id: number
  /** The id of a voter. */
  to: string
  text: string
}

export interface VoterStatus {
  /** Whether this voter leads the group, and has recently heard from a majority. */
  isLeader: boolean
  /** The ids of the voters, as far as this one knows. There are two sets while the voters change. */
  sets: string[][]
}

export interface NativeConsensus {
  /**
   * Starts the voter that `file` has for this group, and resolves with its id. If the file has none, a new voter begins
   * with `newId`, which must never have been used. Close the former voter first.
   * @param send must bring each message to `tellVoter` on the other node, and end it with `voterAnswered`
   */
  openVoter(file: string, group: string, newId: string, send: (message: VoterMessage) => void): Promise<string>
  voterAnswered(id: number, answer?: string | null): void
  /** Resolves with the answer to the message of another voter. */
  tellVoter(text: string): Promise<string>
  /** Makes this the only voter of a new group, whose value is ''. Only one voter of a group may ever do that. */
  foundVoterGroup(): Promise<void>
  /** Fails unless this voter is the leader. */
  setVoters(ids: string[]): Promise<void>
  /** Sets the value to `next` if it is `expected`. Resolves with the value afterwards. Fails unless this voter is the leader. */
  swapGroupValue(expected: string, next: string): Promise<string>
  /** @throws Error if there is no voter, or if it has ended after an error of its disk */
  voterStatus(): VoterStatus
  closeVoter(): Promise<void>
}
