import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { isUpTo } from '../../../state/model/fold.js'
import type { HeldRow } from './host-entry.js'
import type { HeldShare, Holding, Retirement, Share } from './retirement.js'

/** A member of the mesh as this server sees it. */
export interface SeenMember {
  readonly replica: ReplicaId
  readonly isAlive: boolean
  readonly memoryOnly: boolean
  /** Keepers, and after them voters, are the servers that stay up and that have the fewest players to disturb. */
  readonly keeper?: 'keeping' | 'handing-over' | undefined
  readonly mayVote?: boolean
}

export interface SeenMesh {
  readonly self: string
  /** All that belong to the mesh, this server included. */
  readonly members: ReadonlyMap<string, SeenMember>
  /** Whether the server was a member and has left the mesh permanently. */
  hasLeft(server: string): boolean
}

/** The next step that this server takes in another server's retirement. */
export type RetirementStep =
  /** Report which of the retired server's writes are in the local journal. */
  | { readonly do: 'report' }
  /** Fix the final sequence numbers and the successors. */
  | { readonly do: 'take-over'; readonly shares: readonly Share[] }
  /** No remaining member holds the final writes any more, so all members must report again. */
  | { readonly do: 'report-again' }

/**
 * The pure core of retirement: it derives this server's next step from the retirement entries in the strong store
 * (docs/internals/garbage-collection.md). All servers read the same entries, and a step is written with a
 * compare-and-set on the entries that it was derived from (invariants F6, F7).
 */
export class Retiring {
  constructor(
    readonly entries: ReadonlyMap<string, Retirement>,
    /** The reports, by retired server and then by reporting member. */
    readonly holdings: ReadonlyMap<string, ReadonlyMap<string, Holding>>,
  ) {}

  /** Whether the replica's writes up to sequence number `to` may be merged (invariant F7). */
  takes(partition: string, replica: ReplicaId, to: number): boolean {
    const server = serverOfReplica(replica)
    const entry = this.entries.get(server)
    if (entry === undefined || !isUpTo(replica, entry.last)) return true
    if (entry.phase === 'over') return false
    const shares =
      entry.phase === 'taken' ? [entry.shares] : this.reports(server).map(([, { shares }]) => shares)
    return shares.some((some) => to <= numberIn(some, partition, replica))
  }

  /** The members that have not yet reported on a fenced server, including those that only another report names. */
  missing(server: string, mesh: SeenMesh): string[] {
    const reports = this.holdings.get(server)
    const awaited = new Set(mesh.members.keys())
    for (const { knows } of reports?.values() ?? []) for (const other of knows) awaited.add(other)
    return [...awaited].filter((one) => !mesh.hasLeft(one) && !this.hasReported(server, one, mesh)).sort()
  }

  private hasReported(server: string, member: string, mesh: SeenMesh): boolean {
    const report = this.holdings.get(server)?.get(member)
    const seen = mesh.members.get(member)
    // A later incarnation may hold fewer writes than the one that reported.
    return report !== undefined && (seen === undefined || seen.replica === report.replica)
  }

  private reports(server: string): [member: string, report: Holding][] {
    return [...(this.holdings.get(server) ?? [])]
  }

  next(server: string, mesh: SeenMesh): RetirementStep | undefined {
    const entry = this.entries.get(server)
    if (entry?.phase === 'taken') return this.isLost(server, entry, mesh) ? { do: 'report-again' } : undefined
    if (entry?.phase !== 'fenced') return undefined
    if (!this.hasReported(server, mesh.self, mesh)) return { do: 'report' }
    if (this.missing(server, mesh).length > 0) return undefined
    const present = this.reports(server).filter(([member]) => !mesh.hasLeft(member))
    const [first] = present.filter(([member]) => isAlive(member, mesh)).sort(byName)
    // Only the first live member by name proposes the takeover. If it fails, the next one does.
    return first?.[0] === mesh.self
      ? { do: 'take-over', shares: this.share(server, present, mesh) }
      : undefined
  }

  private share(server: string, present: readonly [string, Holding][], mesh: SeenMesh): Share[] {
    const before = new Map(this.entries.get(server)!.shares.map((share) => [share.partition, share]))
    const partitions = new Set(present.flatMap(([, { shares }]) => shares.map(({ partition }) => partition)))
    for (const partition of before.keys()) partitions.add(partition)
    for (const other of this.entries.values())
      for (const { isDone, partition, successor } of other.shares)
        if (!isDone && successor === server) partitions.add(partition)
    return [...partitions].sort().map((partition) => {
      const rows = new Map<ReplicaId, number>()
      for (const [, { shares }] of present)
        for (const row of rowsIn(shares, partition))
          rows.set(row.replica, Math.max(row.number, rows.get(row.replica) ?? 0))
      // Keep a successor that was chosen earlier, because it may have begun the fold.
      const { isDone = false, successor = this.successor(partition, present, mesh) } =
        before.get(partition) ?? {}
      const last = [...rows].sort(byName).map(([replica, number]) => ({ replica, number }))
      return { partition, successor, rows: last, isDone }
    })
  }

  /**
   * Picks a successor, preferring a member that is alive, has a disk, is a keeper, may vote, and holds the most
   * writes of the retired server, in that order. While there are withdrawals to inherit, keepers come last instead,
   * because they may have no game to take compensated items back from a player. Voting then counts neither way: a voter
   * may have no game either, but a non-voter is often off, and would lock the inherited rights.
   */
  private successor(partition: string, present: readonly [string, Holding][], mesh: SeenMesh): string {
    const needsGame = present.some(([, { shares }]) => shareIn(shares, partition)?.needsGame)
    const worth = ([member, { shares }]: readonly [string, Holding]) => {
      const seen = mesh.members.get(member)
      const known = rowsIn(shares, partition).reduce((sum, { number }) => sum + number, 0)
      // A retired server that has returned is still waiting for the takeover of its own former replicas.
      const isFree = !this.isOpen(member)
      const byRole = needsGame ? [!seen?.keeper] : [seen?.keeper === 'keeping', seen?.mayVote]
      const merits = [isFree, seen?.isAlive, !seen?.memoryOnly, ...byRole]
      return [...merits.map((merit) => Number(merit === true)), known]
    }
    const hosts = present.filter(([, { shares }]) => shareIn(shares, partition))
    const ranked = (hosts.length > 0 ? hosts : present).toSorted((left, right) => {
      const [a, b] = [worth(left), worth(right)]
      const place = a.findIndex((value, at) => value !== b[at])
      return place < 0 ? byName(left, right) : b[place]! - a[place]!
    })
    return ranked[0]![0]
  }

  private isOpen(server: string): boolean {
    const phase = this.entries.get(server)?.phase
    return phase !== undefined && phase !== 'over'
  }

  /**
   * Whether this server is a successor, and no remaining member reports holding all the writes that it must fold.
   */
  private isLost(server: string, entry: Retirement, mesh: SeenMesh): boolean {
    return entry.shares.some((share) => {
      if (share.isDone || this.heirOf(share)?.server !== mesh.self) return false
      const holders = this.reports(server).filter(
        ([member]) => !mesh.hasLeft(member) && this.hasReported(server, member, mesh),
      )
      return share.rows.some(
        ({ number, replica }) =>
          !holders.some(([, { shares }]) => numberIn(shares, share.partition, replica) >= number),
      )
    })
  }

  /**
   * Returns the server that is now responsible for folding a share. If the successor has been retired too, its own
   * successor in that partition inherits the job. `after` lists the retired successors on the way. Their folds must
   * begin first, because they may already have begun to fold this share.
   */
  heirOf({ partition, successor }: Share): { server: string; after: readonly ReplicaId[] } | undefined {
    const after: ReplicaId[] = []
    let server = successor
    for (let entry = this.entries.get(server); entry !== undefined; entry = this.entries.get(server)) {
      const share = entry.shares.find((one) => one.partition === partition)
      // The successor was a member when it was chosen, so a finished retirement is that of an earlier incarnation.
      if (entry.phase === 'over' || after.includes(entry.last)) break
      if (share === undefined) return undefined
      after.push(entry.last)
      server = share.successor
    }
    return { server, after }
  }

  /** A share may end only after all the shares that its server was to fold as a successor. */
  mayEnd(server: string, partition: string): boolean {
    for (const [other, { phase, shares }] of this.entries) {
      if (other === server || phase === 'over') continue
      const isOpen = ({ isDone, partition: name, successor }: Share) =>
        !isDone && name === partition && successor === server
      if (shares.some(isOpen)) return false
    }
    return true
  }
}

function shareIn(shares: readonly HeldShare[], partition: string): HeldShare | undefined {
  return shares.find((share) => share.partition === partition)
}

function rowsIn(shares: readonly HeldShare[], partition: string): readonly HeldRow[] {
  return shareIn(shares, partition)?.rows ?? []
}

export function numberIn(shares: readonly HeldShare[], partition: string, replica: ReplicaId): number {
  return rowsIn(shares, partition).find((row) => row.replica === replica)?.number ?? 0
}

function isAlive(member: string, mesh: SeenMesh): boolean {
  return member === mesh.self || mesh.members.get(member)?.isAlive === true
}

function byName([left]: readonly [string, unknown], [right]: readonly [string, unknown]): number {
  return left < right ? -1 : 1
}
