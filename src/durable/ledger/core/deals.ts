import type { LedgerEntry, LedgerFilter, LedgerLine } from '../entry.js'

/** A deal may have a thousand players, and each of them gets lines. */
export const MAX_PARTNERS = 16

/** Selects the lines of deals, and besides them only gaps and the records of players' restores. */
export const OUTSIDE_STORAGES = { storage: '', deals: true } as const satisfies LedgerFilter

/** One player's net change of one item, through deals with the same partners between two marks. */
export type DealLine = LedgerLine & Required<Pick<LedgerLine, 'marks' | 'partners' | 'scopes'>>

export function isDeal<Entry extends LedgerEntry>(entry: Entry): entry is Entry & DealLine {
  return entry.type !== 'gap' && entry.partners !== undefined
}

/** It is negative for what the player has given away. */
export function gainOf({ amount, type }: LedgerLine): bigint {
  return type === 'deposit' ? amount : -amount
}

/** The lines of deals that no line among these entries marks as undone. */
export function standingDeals<Entry extends LedgerEntry>(entries: readonly Entry[]): (Entry & DealLine)[] {
  const lines = entries.filter(isDeal)
  const undone = new Set(lines.filter(({ outcome }) => outcome === 'undone').map(identityOf))
  return lines.filter((line) => !undone.has(identityOf(line)))
}

/** A mark names its server and its player, and has random bytes. */
function identityOf({ group, item, marks }: DealLine): string {
  return `${marks[0]}\n${group}\n${item}`
}
