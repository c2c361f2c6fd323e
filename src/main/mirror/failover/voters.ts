/** Chooses the voters of the Raft group. Pure. */
import type { NodeId } from '../../../shared/ids.ts'

/** The node's id, a slash, and a random part. A node that loses its voter's state gets a new one. */
export type VoterId = string

export const nodeOfVoter = (voter: VoterId): NodeId => voter.split('/')[0] as NodeId

/**
 * Returns three voters, or five in a cluster of that size. A voter that is away stays until another can take its place.
 * @param heard the voters of the running nodes
 * @param known all nodes of the cluster
 */
export function chooseVoters(
  present: readonly VoterId[],
  heard: readonly VoterId[],
  known: readonly NodeId[],
): VoterId[] {
  const running = heard.map(nodeOfVoter)
  const away = present.filter((voter) => !running.includes(nodeOfVoter(voter)))
  const ranked = new Set([...present.filter((voter) => heard.includes(voter)), ...heard, ...away])
  return [...ranked]
    .filter((voter) => known.includes(nodeOfVoter(voter)))
    .slice(0, known.length >= 5 ? 5 : 3)
    .toSorted()
}

/** Whether these voters are more than half of each set. */
export const isMajority = (voters: readonly VoterId[], sets: readonly VoterId[][]): boolean =>
  sets.length > 0 && sets.every((set) => 2 * set.filter((voter) => voters.includes(voter)).length > set.length)
