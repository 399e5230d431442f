/**
 * Of two servers on different copies of a store, the one that started later gives way. Each server goes by the most senior one that
 * can tell, so a server on the original is not refused for one on a copy that has started before it. A refused server loses its
 * seniority, or the copy would take over whenever the other servers restart.
 */

/** The seniority of a server that is refused. */
export const NO_SENIORITY = Number.MAX_SAFE_INTEGER

export interface Seniority {
  readonly server: string
  /** By that server's wall clock. A wrong clock may choose the wrong side, but all servers choose the same. */
  readonly sinceMs: number
}

/** What a server says about a token. With 'absent', it has no store of that identity. The wire carries positions in this list. */
export const SIGHTS = ['unknown', 'absent', 'seen', 'unseen'] as const
export type Sight = (typeof SIGHTS)[number]

export interface Testimony extends Seniority {
  readonly sight: Sight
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

export function isDecisive(testimony: Testimony, own: Seniority): boolean {
  return isSenior(testimony, own) && (testimony.sight === 'seen' || testimony.sight === 'unseen')
}

/** The servers that have given no testimony. They are not taken to agree. */
export interface Unheard {
  /** Those whose seniority is unknown. */
  readonly silent: readonly string[]
  /** The server that has disagreed before, if it is away. The word of another senior replaces its own. */
  readonly opponent?: string | undefined
}

export function compare(
  own: Seniority,
  testimonies: readonly Testimony[],
  { opponent, silent }: Unheard,
): Comparison {
  const decisive = testimonies.toSorted(bySeniority).find((each) => isDecisive(each, own))
  if (decisive?.sight === 'unseen') return { kind: 'differs', server: decisive.server }
  // While its own senior cannot tell, the decisive server may be on the same copy as this one.
  const unable = testimonies.find((each) => isSenior(each, decisive ?? own) && each.sight === 'unknown')
  const unsure = unable?.server ?? silent[0] ?? (decisive ? undefined : opponent)
  return unsure === undefined
    ? { kind: 'agrees' }
    : { kind: 'unchecked', reason: `${unsure} or its store has not answered` }
}
