/**
 * Decides which server is refused when two use different copies of one store of saves.
 *
 * A server writes a *probe*, a random token, into its store, and asks the *senior* servers, which started before it, to
 * look for it in theirs. The most senior definite reply decides, so a server on the original is not refused because of
 * one on a copy that merely started earlier. A refused server loses its seniority, or the copy would win whenever the
 * other servers restart.
 */

/** The seniority of a server that is refused. */
export const NO_SENIORITY = Number.MAX_SAFE_INTEGER

export interface Seniority {
  readonly server: string
  /** When the server started, by its own wall clock. A wrong clock may choose the wrong side, but all servers choose the same. */
  readonly sinceMs: number
}

/**
 * Whether a server has found a token in its store. 'unknown' means that it cannot tell, and 'absent' that it has no
 * store of that identity. The wire carries positions in this list.
 */
export const PROBE_RESULTS = ['unknown', 'absent', 'seen', 'unseen'] as const
export type ProbeResult = (typeof PROBE_RESULTS)[number]

export interface ProbeReply extends Seniority {
  readonly result: ProbeResult
}

export type Comparison =
  | { readonly kind: 'agrees' }
  | { readonly kind: 'differs'; readonly server: string }
  | { readonly kind: 'unchecked'; readonly reason: string }

export function bySeniority(one: Seniority, other: Seniority): number {
  return one.sinceMs - other.sinceMs || (one.server < other.server ? -1 : 1)
}

export function isSenior(other: Seniority, own: Seniority): boolean {
  return other.sinceMs !== NO_SENIORITY && bySeniority(other, own) < 0
}

export function isDecisive(reply: ProbeReply, own: Seniority): boolean {
  return isSenior(reply, own) && (reply.result === 'seen' || reply.result === 'unseen')
}

/** The servers that have not replied. Their silence does not count as agreement. */
export interface MissingReplies {
  /** The servers that have not even told their seniority. */
  readonly silent: readonly string[]
  /** The server that disagreed in an earlier comparison, if it is away now. A definite reply of another senior overrides it. */
  readonly disagreeingServer?: string | undefined
}

export function compare(
  own: Seniority,
  replies: readonly ProbeReply[],
  { disagreeingServer, silent }: MissingReplies,
): Comparison {
  const decisive = replies.toSorted(bySeniority).find((each) => isDecisive(each, own))
  if (decisive?.result === 'unseen') return { kind: 'differs', server: decisive.server }
  // If an even more senior server cannot tell, the decisive one may be on the same wrong copy as this one.
  const unable = replies.find((each) => isSenior(each, decisive ?? own) && each.result === 'unknown')
  const unsure = unable?.server ?? silent[0] ?? (decisive ? undefined : disagreeingServer)
  return unsure === undefined
    ? { kind: 'agrees' }
    : { kind: 'unchecked', reason: `${unsure} or its store has not answered` }
}
