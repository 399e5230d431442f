import { FrameError, SiloMeshError } from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import type { StrongStore, StrongTransaction } from '../../consensus/group/strong-store.js'
import {
  GROUP_RESTORED_KEY,
  HOLDING_PREFIX,
  RETIREMENT_PREFIX,
  RETIREMENTS_KEY,
} from '../../consensus/kv/group-keys.js'
import type { KeyValue } from '../../consensus/kv/key-value-store.js'
import type { Partitions } from '../../durable/commit/partitions.js'
import { isUpTo } from '../../state/model/fold.js'
import type { Partition } from '../../state/partition/partition.js'
import { hasUnfinishedWithdrawals } from '../../state/partition/provisional.js'
import { MAX_RESTORES } from '../link/restores.js'
import { hasAll } from './core/host-entry.js'
import {
  decodeHolding,
  decodeRetirement,
  encodeHolding,
  encodeRetirement,
  type HeldShare,
  type Holding,
  type Retirement,
} from './core/retirement.js'
import { numberIn, type RetirementStep, Retiring, type SeenMesh } from './core/retiring.js'
import type { DueFold, Succession } from './retirement-folds.js'

export interface RetirementsOptions {
  readonly store: StrongStore
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  readonly serverId: string
  readonly partitions: Partitions
  /** The highest sequence number of a replica that is durable in this server's journal. */
  readonly durable: (partition: string, replica: ReplicaId) => number
  readonly mesh: () => SeenMesh
  /** Called when the set of retired servers has changed. */
  readonly onGone: () => void
  /** The last cell of a replica has left a partition. */
  readonly onDropped: (partition: string, replica: ReplicaId) => void
  /** Called when the final sequence numbers of this server's own retired replicas have been fixed. */
  readonly onTaken: (entry: Retirement) => void
}

/** The progress of one server's retirement. */
export interface RetirementStatus {
  /** Name of the server that is gone for good. */
  readonly serverId: string
  /**
   * While 'fenced', members report how much of its writes they hold. Once 'taken', another server is folding those
   * writes.
   */
  readonly phase: 'fenced' | 'taken'
  /** Members that have yet to report, or the servers that take it over. */
  readonly waitsFor: readonly string[]
}

/** The polling interval while a retirement is in progress. */
const LOOK_EVERY_MS = 250
/** The delay before a failed strong write is retried. */
const RETRY_MS = 2_000

/**
 * Drives this server's part in the retirement of others (docs/internals/garbage-collection.md). It refuses their new
 * writes, reports which of their writes it holds, and folds those servers whose successor it is. All agreed state is
 * in the strong store.
 */
export class Retirements implements Succession {
  private known = new Retiring(new Map(), new Map())
  /**
   * A cache of decoded entries, by key. The entry of a retired server stays for ever, and the reports about it go when it
   * has been taken over.
   */
  private read = new Map<string, { readonly revision: number; readonly entry: unknown }>()
  private timer: Timer | undefined
  private isAtWork = false
  private isAsked = false
  private stopped = false
  private unwatch: (() => void)[] = []

  constructor(private readonly options: RetirementsOptions) {
    options.partitions.gone.takes = (...write) => this.known.takes(...write)
  }

  start(): void {
    const { store } = this.options
    for (const prefix of [RETIREMENT_PREFIX, HOLDING_PREFIX])
      this.unwatch.push(store.watch(prefix, () => this.changed()))
    this.changed()
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
    for (const end of this.unwatch) end()
  }

  get(server: string): Retirement | undefined {
    return this.known.entries.get(server)
  }

  status(): RetirementStatus[] {
    const mesh = this.options.mesh()
    return [...this.known.entries].flatMap(([serverId, entry]) => {
      const { phase } = entry
      if (phase === 'over') return []
      const open = entry.shares.filter(({ isDone }) => !isDone)
      const heirs = open.flatMap((share) => this.known.heirOf(share)?.server ?? [])
      const waitsFor = phase === 'fenced' ? this.known.missing(serverId, mesh) : [...new Set(heirs)].sort()
      return [{ serverId, phase, waitsFor }]
    })
  }

  /**
   * Whether another server retired this replica. A server that retires itself still needs its links until it has
   * left.
   */
  isGivenUp(replica: ReplicaId): boolean {
    const server = serverOfReplica(replica)
    return this.options.partitions.gone.has(replica) && this.known.entries.get(server)?.by !== server
  }

  due(partition: Partition): readonly DueFold[] {
    const { durable, serverId } = this.options
    const due: DueFold[] = []
    for (const { by, last, phase, shares } of this.known.entries.values()) {
      const share = phase === 'taken' ? shares.find((one) => one.partition === partition.name) : undefined
      if (share === undefined || share.isDone) continue
      const heir = this.known.heirOf(share)
      if (heir?.server !== serverId) continue
      if (hasAll(partition, share.rows, (replica) => durable(partition.name, replica)))
        due.push({ last, after: heir.after, hasLeft: by === serverOfReplica(last) })
    }
    return due
  }

  ended(partition: Partition, last: ReplicaId): void {
    const server = serverOfReplica(last)
    const entry = this.known.entries.get(server)
    if (entry?.phase !== 'taken' || entry.last !== last || !this.known.mayEnd(server, partition.name)) return
    const shares = entry.shares.map((share) =>
      share.partition === partition.name ? { ...share, isDone: true } : share,
    )
    if (shares.some(({ isDone }, place) => isDone && !entry.shares[place]!.isDone))
      this.writeSoon(server, { ...entry, shares })
  }

  /** Records that every server was lost, and that the mesh goes on from a backup with this replica. */
  async markRestored(replica: ReplicaId, timeoutMs: number): Promise<void> {
    const value = Buffer.from([replica, ...this.restores()].slice(0, MAX_RESTORES).join('\n'))
    const put = { kind: 'put', key: GROUP_RESTORED_KEY, value, lease: 0 } as const
    await this.options.store.transact({ comparisons: [], success: [put] }, { timeoutMs })
  }

  /** The replicas with which the mesh went on after each of its last restores, newest first. */
  restores(): ReplicaId[] {
    const stored = this.options.store.get(GROUP_RESTORED_KEY)
    return stored ? Buffer.from(stored.value).toString().split('\n') : []
  }

  /** Applies a change in the strong store at once, and schedules any steps that follow from it. */
  private changed(): void {
    if (this.stopped) return
    this.apply()
    this.isAsked = true
    if (this.isAtWork) return
    this.isAtWork = true
    this.timer?.cancel()
    this.options.environment.scheduler.soon(() => void this.work())
  }

  /**
   * Applies the stored retirements locally. This also runs before any link opens and before this server may write to
   * the store.
   */
  apply(): void {
    const { onGone, onTaken, partitions, serverId, store } = this.options
    const before = this.read
    this.read = new Map()
    const entries = new Map<string, Retirement>()
    for (const stored of store.list(RETIREMENT_PREFIX)) {
      const entry = this.decode(stored, before, decodeRetirement)
      if (entry) entries.set(stored.key.slice(RETIREMENT_PREFIX.length), entry)
    }
    const holdings = new Map<string, Map<string, Holding>>()
    for (const stored of store.list(HOLDING_PREFIX)) {
      const [, server, member] = stored.key.split('/')
      const holding = this.decode(stored, before, decodeHolding)
      if (!holding) continue
      const reports = holdings.get(server!) ?? new Map<string, Holding>()
      holdings.set(server!, reports.set(member!, holding))
    }
    this.known = new Retiring(entries, holdings)
    const { fenced, retired } = partitions.gone
    let isNews = false
    for (const [server, { before, last, phase }] of entries) {
      const isOver = phase === 'over'
      const over = isOver ? last : before
      if (over !== '' && retired.get(server) !== over) {
        retired.set(server, over)
        for (const partition of partitions.byName.values()) this.forget(partition, over)
        isNews = true
      }
      if (isOver) fenced.delete(server)
      else if (fenced.get(server) !== last) {
        fenced.set(server, last)
        isNews = true
      }
    }
    if (isNews) onGone()
    const own = entries.get(serverId)
    if (own && own.phase !== 'fenced') onTaken(own)
  }

  /**
   * Drops a retired server's cells all at once instead of in slices. Any that remain came from an older copy of the
   * data and could be counted twice.
   */
  private forget(partition: Partition, last: ReplicaId): void {
    const isHere = partition.replicas().some(({ replica }) => isUpTo(replica, last))
    partition.states.forgetRetired(last)
    if (!isHere) return
    for (const replica of partition.removeDropped(Number.POSITIVE_INFINITY))
      this.options.onDropped(partition.name, replica)
  }

  /** Entries written by a later version are ignored. */
  private decode<Entry>(
    { key, modRevision, value }: KeyValue,
    known: Retirements['read'],
    decode: (value: Uint8Array) => Entry,
  ): Entry | undefined {
    const found = known.get(key)
    let entry = found?.entry as Entry | undefined
    try {
      if (found?.revision !== modRevision) entry = decode(value)
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.options.logger.warn({ key, error }, 'an entry of a retired server cannot be read')
    }
    this.read.set(key, { revision: modRevision, entry })
    return entry
  }

  /** Performs the due steps, one strong write at a time. */
  private async work(): Promise<void> {
    let restMs: number | undefined
    try {
      while (this.isAsked && !this.stopped) {
        this.isAsked = false
        restMs = undefined
        for (const [server, entry] of this.known.entries) {
          if (entry.phase === 'over') continue
          restMs = LOOK_EVERY_MS
          const step = this.known.next(server, this.options.mesh())
          const change = step && this.changeFor(server, entry, step)
          if (change) await this.options.store.transact(change)
        }
      }
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      restMs = RETRY_MS
    }
    this.isAtWork = false
    if (restMs === undefined || this.stopped) return
    this.timer = this.options.environment.scheduler.after(restMs, () => this.changed())
  }

  private changeFor(server: string, entry: Retirement, step: RetirementStep): StrongTransaction | undefined {
    switch (step.do) {
      case 'report': {
        const holding = this.holding(server, entry)
        const key = `${HOLDING_PREFIX}${server}/${this.options.serverId}`
        return (
          holding && this.transaction(server, [{ kind: 'put', key, value: encodeHolding(holding), lease: 0 }])
        )
      }
      case 'take-over': {
        const reports = this.options.store.list(`${HOLDING_PREFIX}${server}/`)
        this.options.logger.info(
          { server, shares: step.shares },
          'the takeover of a retired server has begun',
        )
        return this.transaction(server, [putEntry(server, next(entry, step.shares))], reports)
      }
      case 'report-again': {
        this.options.logger.warn(
          { server },
          'no member holds the last reported writes of a retired server; collecting reports again',
        )
        const fenced = { ...entry, phase: 'fenced' } as const
        return this.transaction(server, [putEntry(server, fenced), removeHoldings(server)])
      }
    }
  }

  /**
   * Builds this server's report on a fenced server. Returns undefined while some of the writes are not durable yet.
   */
  private holding(server: string, { last }: Retirement): Holding | undefined {
    const { durable, mesh, partitions } = this.options
    const shares: HeldShare[] = []
    for (const partition of partitions.byName.values()) {
      if (partition.isInstalling) return undefined
      const rows = partition.replicas().flatMap(({ known, replica }) => {
        return known > 0 && isUpTo(replica, last) ? [{ replica, number: known }] : []
      })
      if (rows.some(({ number, replica }) => durable(partition.name, replica) < number)) return undefined
      if (rows.length === 0 && this.known.mayEnd(server, partition.name)) continue
      // The withdrawals of any retired server count, because this one may have been about to inherit them.
      const needsGame = hasUnfinishedWithdrawals(partition, (replica) => partitions.gone.has(replica))
      shares.push({ partition: partition.name, rows, needsGame })
    }
    const { members, self } = mesh()
    return { replica: members.get(self)!.replica, knows: [...members.keys()], shares }
  }

  private writeSoon(server: string, entry: Retirement): void {
    if (this.isAtWork || this.stopped) return
    this.isAtWork = true
    const written = next(entry, entry.shares)
    const operations = [
      putEntry(server, written),
      ...(written.phase === 'over' ? [removeHoldings(server)] : []),
    ]
    if (written.phase === 'over') this.options.logger.info({ server }, 'a retired server has been taken over')
    const done = () => {
      this.isAtWork = false
      this.changed()
    }
    this.options.store.transact(this.transaction(server, operations)).then(done, done)
  }

  /** A compare-and-set that succeeds only if the entry and the given reports are unchanged since they were read. */
  private transaction(
    server: string,
    success: StrongTransaction['success'],
    reports: readonly KeyValue[] = [],
  ): StrongTransaction {
    const key = RETIREMENT_PREFIX + server
    const isAs = (name: string, operand: number) =>
      ({ key: name, target: 'mod-revision', operator: '=', operand }) as const
    return {
      comparisons: [
        isAs(key, this.read.get(key)?.revision ?? 0),
        ...reports.map((report) => isAs(report.key, report.modRevision)),
      ],
      success: [{ kind: 'put', key: RETIREMENTS_KEY, value: new Uint8Array(), lease: 0 }, ...success],
    }
  }
}

/**
 * Returns the entry with updated shares. A finished retirement keeps only the final sequence numbers, from which a
 * returning server can tell which of its writes were never replicated.
 */
function next(entry: Retirement, shares: Retirement['shares']): Retirement {
  if (shares.some(({ isDone }) => !isDone)) return { ...entry, phase: 'taken', shares }
  const { last } = entry
  const left = shares.flatMap(({ partition, rows }) => {
    const number = numberIn([{ partition, rows }], partition, last)
    return number > 0 ? [{ partition, successor: '', rows: [{ replica: last, number }], isDone: true }] : []
  })
  return { ...entry, phase: 'over', shares: left }
}

export function putEntry(server: string, entry: Retirement): StrongTransaction['success'][number] {
  return { kind: 'put', key: RETIREMENT_PREFIX + server, value: encodeRetirement(entry), lease: 0 }
}

function removeHoldings(server: string): StrongTransaction['success'][number] {
  return { kind: 'delete-prefix', prefix: `${HOLDING_PREFIX}${server}/` }
}
