/** Finds the sessions of a player whose deals have no reliable lines, even where the ledgers are whole. */
import { openingsBetween } from '../../saves/core/openings.js'
import { dealsSinceOf, openingsOf, openingsOfSave } from '../../saves/core/save-envelope.js'
import type { SaveMark } from '../../saves/core/save-mark.js'

/** Two saves in their envelopes. The present one is undefined if it is damaged. */
export interface SavedSpan {
  readonly earlier: unknown
  readonly present: unknown
  /** It names a session that has only claimed the present save. */
  readonly presentMark?: SaveMark | undefined
}

const CAUSES = 'a version before 0.9.0, no ledger, or items that could not be counted'

/** Says where deals may have been made without lines. */
export function unrecordedDeals({ earlier, present }: SavedSpan): string[] {
  const [then, now] = [openingsOf(earlier), openingsOf(present)]
  const unknown = `the saves do not show that all deals since have lines, which a session lacks with ${CAUSES}`
  if (present === undefined) return dealsSinceOf(earlier) === undefined ? [unknown] : []
  if (!then || !now) return [unknown]
  if (then.id !== now.id) return [`${unknown}; or a server's clock was set back, and moves may be misplaced`]
  const last = then.entries.at(-1)!
  const first = last.number + (last.untilMs === undefined ? 0 : 1)
  const lastUnrecorded = (dealsSinceOf(present) ?? now.entries.at(-1)!.number + 1) - 1
  if (lastUnrecorded < first) return []
  const server = now.entries.find(({ number }) => number === lastUnrecorded)?.serverId
  return [`the deals of a session${server ? ` on server ${server}` : ''} have no lines, as it had ${CAUSES}`]
}

/** Only a server itself marks its deals as undone. `departed` are the servers with lines of deals that have left or were retired. */
export function unreconciledDeals(
  { earlier, present, presentMark }: SavedSpan,
  departed: readonly string[],
): string[] {
  const openings = openingsBetween(openingsOf(earlier), openingsOfSave({ mark: presentMark, state: present }))
  return departed
    .filter(
      (server) =>
        openings?.some(({ serverId, untilMs }) => serverId === server && untilMs === undefined) ?? true,
    )
    .map(
      (server) => `server ${server} is gone, and no line may say which of its last deals were never stored`,
    )
}
