/**
 * Decides whether a backup is consistent, from what each server has answered to its *hold*, the pause of all moves and
 * saves. A cleanly stopped server cannot answer, but may have left a *standing report* of its writes in the strong
 * keys.
 */

import { firstFew } from '../../../base/util/first-few.js'
import type { Finding, HoldAnswer } from './hold-messages.js'

/** Why a server has given no answer. */
export type Absence = 'unreachable' | 'silent'

/** What one server has answered to the hold, and to its release. */
export interface Participation {
  readonly server: string
  readonly held: HoldAnswer | Absence
  readonly released: HoldAnswer | Absence
  /** Set if the server had a standing report before the hold. */
  readonly stopped?: StoppedServerFacts | undefined
}

/** What a standing report shows in place of its member's answers. */
export interface StoppedServerFacts {
  /** How many unreconciled saves and undecided withdrawals the server had when it stopped. */
  readonly unsettled: number
  /** Whether the copied server had all that the member holds before its copy began. */
  readonly isCopied: boolean
  /** Whether the same report was found after the hold, so that nobody has logged in there. */
  readonly hasStayedStopped: boolean
}

export interface Gap extends Finding {
  readonly server: string
}

export interface UnheldWrites {
  readonly server: string
  readonly count: number
  readonly names: readonly string[]
}

/** A backup is consistent if it has no gaps. */
export interface Verdict {
  readonly gaps: readonly Gap[]
  readonly unheld: readonly UnheldWrites[]
}

/** What the copied server knows after the release. */
export interface CopyFacts {
  readonly server: string
  readonly members: readonly string[]
  /** The worlds that it does not host, by a server that does. */
  readonly worldsElsewhere: ReadonlyMap<string, string>
  /** Why it may lack writes that were made before the hold. */
  readonly lag: string | undefined
}

const REPEAT = 'Repeat the backup'
const MORE_TIME = 'Repeat the backup, or raise --hold-ms'
const ABSENCES: Readonly<Record<Absence, readonly [why: string, remedy: string]>> = {
  unreachable: [
    'is down or cut off',
    'Start it, or wait if it has just started, and repeat the backup. Retire it only if it is gone for good, with `silo-mesh members retire <server>`',
  ],
  silent: ['did not hold in time', MORE_TIME],
}
const PLAYERS_MAY_BE_OFF = 'so its latest moves may be doubled or lost'

export function judgeHold(participations: readonly Participation[], copy: CopyFacts): Verdict {
  const asked = new Set(participations.map(({ server }) => server))
  const joined = copy.members.filter((server) => !asked.has(server))
  const gaps: Gap[] = [
    ...participations.flatMap((each) => findingsOf(each).map((found) => ({ ...found, server: each.server }))),
    ...joined.map((server) => ({ server, ...missed('joined during the hold') })),
    ...[...copy.worldsElsewhere].map(([world, server]) => ({
      server,
      kind: 'world',
      detail: `hosts the world ${world} and ${copy.server} does not, so the backup lacks its storages. Back up a server that hosts all worlds`,
    })),
  ]
  if (copy.lag !== undefined)
    gaps.push({ server: copy.server, kind: 'copy', detail: `did not catch up before its copy: ${copy.lag}` })
  const unheld = participations.flatMap(({ released, server }) =>
    typeof released !== 'string' && released.count > 0
      ? [{ server, count: released.count, names: released.names }]
      : [],
  )
  return { gaps, unheld }
}

function findingsOf({ held, released, stopped }: Participation): readonly Finding[] {
  if (typeof held === 'string') return stopped ? findingsOfReport(stopped) : [missed(...ABSENCES[held])]
  if (held.status === 'busy') return [missed('was held for another backup')]
  if (held.status !== 'held') return [missed('could not store its saves and writes in time', MORE_TIME)]
  if (typeof released === 'string')
    return [...held.findings, lapsed('did not confirm that its hold had lasted')]
  if (released.instance !== held.instance) return [...held.findings, lapsed('restarted during the hold')]
  if (released.status === 'lasted') return held.findings
  return [
    ...held.findings,
    lapsed('ended its hold early, because its time was up or it was stopped', MORE_TIME),
  ]
}

function findingsOfReport({ hasStayedStopped, isCopied, unsettled }: StoppedServerFacts): Finding[] {
  if (!hasStayedStopped)
    return [missed('has started during the hold, or no majority confirmed that it stayed off')]
  if (unsettled > 0)
    return [
      {
        kind: 'unreconciled',
        detail: `has stopped with ${unsettled} of its saves or withdrawals unsettled, so their moves may be doubled or lost. Start it, and repeat the backup`,
      },
    ]
  return isCopied ? [] : [missed('has stopped with writes that the copied server lacks', 'Start it')]
}

function missed(why: string, remedy = REPEAT): Finding {
  return { kind: 'server', detail: `${why}, ${PLAYERS_MAY_BE_OFF}. ${remedy}` }
}

function lapsed(why: string, remedy = REPEAT): Finding {
  return { kind: 'lapsed', detail: `${why}, ${PLAYERS_MAY_BE_OFF}. ${remedy}` }
}

/** A finding about some saves, or none if there are none. */
export function aboutSaves(
  kind: string,
  scopes: readonly string[],
  describe: (names: string) => string,
): Finding[] {
  if (scopes.length === 0) return []
  return [{ kind, detail: describe(firstFew(scopes)) }]
}
