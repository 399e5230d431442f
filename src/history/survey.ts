import type { ReplicaId } from '../base/model/identity.js'
import type { Limit } from '../base/util/deadline.js'
import { type CopiedSpan, type Run, serverOfRun } from '../durable/ledger/core/spans.js'
import type { StoppedMember } from '../mesh/membership/core/stopped-member.js'
import { askLedger } from './ask-ledger.js'
import { type Departure, historyOf, type ServerHistory } from './core/server-history.js'
import { isAway } from './core/shortfalls.js'
import type { HistoryParts } from './history-parts.js'
import type { ServerLedger } from './mesh-ledger.js'

/** Where the lines of every server's name lie. */
export interface Survey {
  /** One for each member. */
  readonly answers: readonly ServerLedger[]
  /** By name, the members that have not answered because they have stopped with a standing report. */
  readonly stops: ReadonlyMap<string, StoppedMember>
  /** Where the lines lie that no answering server has in its own ledger, for each name that has copies, has stopped or has ever left. */
  readonly histories: ReadonlyMap<string, ServerHistory>
}

/** The keepers whose copies count, and the one that comes first for a name. */
interface KeeperChoice {
  readonly keepers: readonly ServerLedger[]
  preferredFor(serverId: string): string | undefined
}

/** Asks every member what it holds, and reads no line. @throws DiskError */
export async function surveyLedgers(core: HistoryParts, limit: Limit): Promise<Survey> {
  const search = { before: 0, limit: 1, withSpans: 'all' } as const
  const answers = await Promise.all(core.view.knownServers().map((id) => askLedger(core, id, search, limit)))
  return surveyOf(core, answers, limit)
}

/** Makes the survey from the members' answers to any search with `withSpans`. */
export async function surveyOf(
  core: HistoryParts,
  answers: readonly ServerLedger[],
  limit: Limit,
  { keepers, preferredFor }: KeeperChoice = { keepers: answers, preferredFor: () => undefined },
): Promise<Survey> {
  const away = answers.filter(isAway).map(({ serverId }) => serverId)
  const stops = await core.stoppedMembers.read(away, limit)
  const copies = new Map<string, Map<string, CopiedSpan[]>>()
  for (const { details, serverId: keeper } of keepers) {
    for (const span of details?.copies ?? []) {
      const serverId = serverOfRun(span.run.id)
      const byKeeper = copies.get(serverId) ?? new Map<string, CopiedSpan[]>()
      copies.set(serverId, byKeeper.set(keeper, [...(byKeeper.get(keeper) ?? []), span]))
    }
  }
  const own = new Map(answers.map(({ details, serverId }) => [serverId, details?.runs]))
  const departures = departuresOf(core)
  const removedBeforeMs = Math.max(0, ...keepers.map(({ details }) => details?.copiesSinceMs ?? 0))
  const hosted = new Map([...core.directory.all()].map(([serverId, { worlds }]) => [serverId, worlds]))
  const histories = new Map<string, ServerHistory>()
  for (const serverId of new Set([...copies.keys(), ...departures.keys(), ...stops.keys()])) {
    const facts = { own: own.get(serverId), copies: copies.get(serverId) ?? new Map(), removedBeforeMs }
    const ends = { departure: departures.get(serverId), stop: stops.get(serverId) }
    histories.set(serverId, historyOf({ ...facts, ...ends, hosted, preferred: preferredFor(serverId) }))
  }
  return { answers, stops, histories }
}

/** Every run of which a ledger or a copy tells. A server may take a new incarnation during one, which is then listed for both. */
export function runsOf({ answers, histories }: Survey): Run[] {
  const copied = [...histories.values()].flatMap(({ spans }) => spans.map(({ run }) => run))
  return [...copied, ...answers.flatMap(({ details }) => details?.runs ?? [])]
}

function departuresOf(core: HistoryParts): Map<string, Departure> {
  const { directory, durableState, environment, retirements } = core
  const { fenced, retired } = durableState.partitions.gone
  const last = new Map<string, ReplicaId>([...retired, ...fenced])
  for (const [serverId, { departed, replica }] of directory.all()) if (departed) last.set(serverId, replica)
  const nowMs = Math.floor(environment.clock.wallMs())
  return new Map(
    [...last].map(([serverId, replica]) => {
      const entry = retirements.get(serverId)
      const atMs = entry?.last === replica ? (entry.atMs ?? retirements.firstSeenMs(serverId)) : undefined
      return [serverId, { replica, atMs: atMs ?? nowMs }]
    }),
  )
}
