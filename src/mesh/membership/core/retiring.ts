import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { isUpTo } from '../../../state/model/fold.js'
import type { HeldRow } from './host-entry.js'
import type { Holding, Retirement, Share } from './retirement.js'

/** A member of the mesh as this server sees it. */
export interface SeenMember {
  readonly replica: ReplicaId
  readonly isAlive: boolean
  readonly memoryOnly: boolean
}

export interface SeenMesh {
  readonly self: string
  /** All that belong to the mesh, this server included. */
  readonly members: ReadonlyMap<string, SeenMember>
  /** It belonged to the mesh, and has left it for good. */
  hasLeft(server: string): boolean
}

/** What a server does next about one that is gone for good. */
export type RetirementStep =
  /** Reports what its journal has of it. */
  | { readonly do: 'report' }
  /** Fixes the last numbers, and who takes it over. */
  | { readonly do: 'take-over'; readonly shares: readonly Share[] }
  /** Nobody who is left has the last numbers any more: all report again. */
  | { readonly do: 'report-again' }

/**
 * Servers that are gone for good, as the strong store has them, and what follows for one of the others (docs/internals/garbage-collection.md). Pure. All
 * servers read the same entries. Who acts writes only if they have not changed (invariants F6, F7).
 */
export class Retiring {
  constructor(
    readonly entries: ReadonlyMap<string, Retirement>,
    /** Server → member → what this one holds of it. */
    readonly holdings: ReadonlyMap<string, ReadonlyMap<string, Holding>>,
  ) {}

  /** Whether a write of that replica may be taken in (invariant F7). `to`: its number. */
  takes(partition: string, replica: ReplicaId, to: number): boolean {
    const server = serverOfReplica(replica)
    const entry = this.entries.get(server)
    if (entry === undefined || !isUpTo(replica, entry.last)) return true
    if (entry.phase === 'over') return false
    const shares =
      entry.phase === 'taken' ? [entry.shares] : this.reports(server).map(([, { shares }]) => shares)
    return shares.some((some) => to <= numberIn(some, partition, replica))
  }

  /** Members that have yet to report what they hold of a fenced server. Who reports names others, who have to report as well. */
  missing(server: string, mesh: SeenMesh): string[] {
    const reports = this.holdings.get(server)
    const awaited = new Set(mesh.members.keys())
    for (const { knows } of reports?.values() ?? []) for (const other of knows) awaited.add(other)
    return [...awaited].filter((one) => !mesh.hasLeft(one) && !this.hasReported(server, one, mesh)).sort()
  }

  private hasReported(server: string, member: string, mesh: SeenMesh): boolean {
    const report = this.holdings.get(server)?.get(member)
    const seen = mesh.members.get(member)
    // A later incarnation may have less than the one that has reported.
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
    // One is enough; another one takes its place when it is gone.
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
      // Who was chosen before may have begun with it.
      const { isDone = false, successor = this.successor(partition, present, mesh) } =
        before.get(partition) ?? {}
      const last = [...rows].sort(byName).map(([replica, number]) => ({ replica, number }))
      return { partition, successor, rows: last, isDone }
    })
  }

  /** Who is there, keeps what it writes, and has most of it. */
  private successor(partition: string, present: readonly [string, Holding][], mesh: SeenMesh): string {
    const worth = ([member, { shares }]: readonly [string, Holding]) => {
      const seen = mesh.members.get(member)
      const known = rowsIn(shares, partition).reduce((sum, { number }) => sum + number, 0)
      // One that has returned waits itself until its former replicas have been taken over.
      const isFree = !this.isOpen(member)
      return [Number(isFree), Number(seen?.isAlive === true), Number(seen?.memoryOnly !== true), known]
    }
    const hosts = present.filter(([, { shares }]) => shares.some((share) => share.partition === partition))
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

  /** This server is to fold it, lacks some of it, and no other member has that any more. */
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
   * Who folds a share by now. A successor may be gone for good as well: then its own successor in that partition goes on. `after`:
   * the servers whose folds must have begun before, since they may have begun with this one.
   */
  heirOf({ partition, successor }: Share): { server: string; after: readonly ReplicaId[] } | undefined {
    const after: ReplicaId[] = []
    let server = successor
    for (let entry = this.entries.get(server); entry !== undefined; entry = this.entries.get(server)) {
      const share = entry.shares.find((one) => one.partition === partition)
      // It was there when it was chosen: an entry that was over by then is of an earlier incarnation.
      if (entry.phase === 'over' || after.includes(entry.last)) break
      if (share === undefined) return undefined
      after.push(entry.last)
      server = share.successor
    }
    return { server, after }
  }

  /** A share can end only after those that its server was to fold. */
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

type Shares = readonly { readonly partition: string; readonly rows: readonly HeldRow[] }[]

function rowsIn(shares: Shares, partition: string): readonly HeldRow[] {
  return shares.find((share) => share.partition === partition)?.rows ?? []
}

export function numberIn(shares: Shares, partition: string, replica: ReplicaId): number {
  return rowsIn(shares, partition).find((row) => row.replica === replica)?.number ?? 0
}

function isAlive(member: string, mesh: SeenMesh): boolean {
  return member === mesh.self || mesh.members.get(member)?.isAlive === true
}

function byName([left]: readonly [string, unknown], [right]: readonly [string, unknown]): number {
  return left < right ? -1 : 1
}
