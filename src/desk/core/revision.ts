/** A plan's revision names the present save, the earlier one, and the objections to its changes, which depend on other players too. */
import { contentHash } from '../../base/util/content-hash.js'
import type { Objections } from './objections.js'
import type { Count } from './restoration.js'

const DIGITS = 16

/** @param excess the excess that needs consent */
export function revisionOf(
  present: string,
  earlierId: string,
  { doubts, held }: Objections,
  excess: readonly Count[] = [],
): string {
  const listed = [
    ...[...doubts, ...held].map(([item, { cause }]) => `${cause} ${item}`),
    ...excess.map(({ amount, item }) => `${amount} ${item}`),
  ].sort()
  const hashOf = (text: string) => contentHash(text).slice(0, DIGITS)
  return [hashOf(present), hashOf(earlierId), hashOf(listed.join('\n'))].join('-')
}

/** A revision also serves a player's restore to another earlier save, whose objections the owner has not seen anyway. */
export function stillHolds(seen: string, now: string): boolean {
  const [present, earlier, objections] = String(seen).split('-')
  const current = now.split('-')
  return present === current[0] && (earlier !== current[1] || objections === current[2])
}
