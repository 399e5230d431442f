import type { NodeId } from './types.js'

/** How many of `voterCount` voters are a majority. */
export function majority(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1
}

/**
 * The quorum size when unconfirmed members are counted (`confirmation.ts`). At most one of them is assumed to have
 * forgotten something, so a majority remains without it. In a group too small for that, all voters suffice.
 */
export function majorityAndOne(voterCount: number): number {
  return Math.max(majority(voterCount), Math.min(majority(voterCount) + 1, voterCount))
}

/**
 * The highest log index or read round that a majority has `confirmed`, or that a majority plus one has reached. It is
 * 0 without voters, since then nothing can ever be decided.
 */
export function certainValue(
  voters: readonly NodeId[],
  reachedBy: (voter: NodeId) => number,
  confirmed: (voter: NodeId) => number,
): number {
  const count = voters.length
  return Math.max(
    valueReached(voters, confirmed, majority(count)),
    valueReached(voters, reachedBy, majorityAndOne(count)),
  )
}

/** The highest value that `needed` voters have reached. */
function valueReached(
  voters: readonly NodeId[],
  reachedBy: (voter: NodeId) => number,
  needed: number,
): number {
  if (voters.length === 0) return 0
  const values = voters.map(reachedBy).sort((left, right) => left - right)
  return values[voters.length - needed]!
}

const NOBODY: ReadonlySet<NodeId> = new Set()

export type VoteResult = 'won' | 'lost' | 'pending'

/**
 * `votes` holds true for a grant and false for a rejection; those of non-voters do not count. A majority that needs
 * votes of `unconfirmed` members must have one vote more (`majorityAndOne`).
 */
export function voteResult(
  voters: readonly NodeId[],
  votes: ReadonlyMap<NodeId, boolean>,
  unconfirmed: ReadonlySet<NodeId> = NOBODY,
): VoteResult {
  let granted = 0
  let grantedUnconfirmed = 0
  let missing = 0
  for (const voter of voters) {
    const vote = votes.get(voter)
    if (vote === undefined) missing += 1
    else if (vote && unconfirmed.has(voter)) grantedUnconfirmed += 1
    else if (vote) granted += 1
  }
  const suffice = (confirmed: number) =>
    confirmed >= majority(voters.length) || confirmed + grantedUnconfirmed >= majorityAndOne(voters.length)
  if (suffice(granted)) return 'won'
  return suffice(granted + missing) ? 'pending' : 'lost'
}

/** Whether a majority of `voters` satisfies `isActive`. */
export function quorumActive(voters: readonly NodeId[], isActive: (voter: NodeId) => boolean): boolean {
  return voters.length > 0 && voters.filter(isActive).length >= majority(voters.length)
}
