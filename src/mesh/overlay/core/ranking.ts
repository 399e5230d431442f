import { incarnationOfReplica, type ReplicaId } from '../../../base/model/identity.js'

/** A mesh with more members than this forms tiers, unless the option `tiersAbove` says otherwise. */
export const DEFAULT_TIERS_ABOVE = 16
/** Beyond this size, a member that cannot take part in tiers no longer prevents them. Every server must use the same value. */
const LARGEST_FORMER_MESH = 65
/** With this many hubs, each has about 94 links in a mesh of a thousand. */
export const MAX_HUBS = 32
const MIN_HUBS = 2

/** Whether a server becomes a hub in a mesh with tiers: by seniority, before all those, or not at all. */
export type HubWish = 'auto' | 'prefer' | 'never'
export const HUB_WISHES: readonly HubWish[] = ['auto', 'prefer', 'never']

/** What the ranking reads from a member cell. */
interface RankedRecord {
  readonly replica: ReplicaId
  readonly address: string
  readonly worlds: readonly string[]
  readonly memoryOnly: boolean
  readonly hub?: HubWish | undefined
  readonly keeper?: string | undefined
  readonly isUnplanned?: boolean
  /** It is set on a disposable server. */
  readonly retireAfterMs?: number | undefined
}

interface RankedServer {
  readonly server: string
  readonly record: RankedRecord
}

/** The order in which servers become hubs and voters. Every server derives it from the member cells. */
export interface Ranking {
  readonly hubCount: number
  /** The servers that may be hubs, best first. */
  readonly hubs: readonly RankedServer[]
  /** All servers that are not observers, in the order in which they get a seat in the Raft group. */
  readonly seats: readonly RankedServer[]
  /** The servers that cannot follow the Raft log at a hub, and so must be learners. */
  readonly flatServers: readonly string[]
}

/**
 * Returns undefined for a mesh that stays flat. Servers rank by seniority, so that a newcomer never displaces a hub
 * and sends its edges looking for another. Named keepers follow the other lasting servers, because they already
 * take everybody's idle rights and ledger lines.
 */
export function rank(
  members: ReadonlyMap<string, RankedRecord>,
  tiersAbove: number,
  isObserver: (server: string) => boolean,
): Ranking | undefined {
  if (members.size <= tiersAbove) return undefined
  const all = [...members].map(([server, record]) => ({
    server,
    record,
    since: incarnationOfReplica(record.replica),
  }))
  const flatServers = all.filter(({ record }) => record.hub === undefined).map(({ server }) => server)
  if (flatServers.length > 0 && members.size <= LARGEST_FORMER_MESH) return undefined
  const seats = all
    .filter(({ server }) => !isObserver(server))
    .sort(
      (left, right) =>
        Number(left.record.memoryOnly) - Number(right.record.memoryOnly) ||
        compare(left.since, right.since) ||
        compare(left.server, right.server),
    )
  const wishing = (wish: HubWish) =>
    seats.filter(({ record }) => record.hub === wish && record.address !== '')
  const willing = wishing('auto').sort(
    (left, right) => reluctanceOf(left.record) - reluctanceOf(right.record),
  )
  const hubs = [...wishing('prefer'), ...willing]
  if (hubs.length === 0) return undefined
  const hubCount = Math.min(MAX_HUBS, Math.max(MIN_HUBS, Math.ceil(Math.sqrt(members.size))))
  return { hubCount, hubs, seats, flatServers }
}

function reluctanceOf({ isUnplanned, keeper, memoryOnly, retireAfterMs }: RankedRecord): number {
  if (memoryOnly || retireAfterMs !== undefined) return 2
  return keeper === undefined || isUnplanned ? 0 : 1
}

function compare(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0
}
