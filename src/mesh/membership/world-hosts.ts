import {
  ConflictError,
  FrameError,
  NoQuorumError,
  NotRunningError,
  SiloMeshError,
} from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import { keySegment } from '../../base/model/world-position.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import type { StrongKeys, StrongTransaction } from '../../consensus/group/strong-keys.js'
import { STANDING_PREFIX } from '../../consensus/kv/group-keys.js'
import type { KeyValue } from '../../consensus/kv/key-value-store.js'
import { unchanged } from '../../consensus/registry/values.js'
import { type Partitions, partitionOfWorld } from '../../durable/commit/partitions.js'
import {
  decodeHostEntry,
  encodeHostEntry,
  type HeldRow,
  type HostEntry,
  hasAll,
  MAX_HELD_ROWS,
} from './core/host-entry.js'
import { hasOnDisk } from './core/stopped-member.js'
import type { MeshView } from './mesh-view.js'
import type { StoppedMembers } from './stopped-members.js'

/** `world-host/<world>/<server>`: see `HostEntry`. */
export const HOST_PREFIX = 'world-host/'
/** The polling interval while one host waits for another to catch up. */
const LOOK_EVERY_MS = 100
/** The delay before a failed strong write is retried. */
const RETRY_MS = 5_000
/** Servers that leave together may ask for a thousand confirmations, which would not be in time one after the other. */
const WRITES_AT_ONCE = 64

export interface WorldHostsOptions {
  readonly store: StrongKeys
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  readonly serverId: string
  readonly partitions: Partitions
  /** The highest sequence number of a replica that is durable in this server's journal. */
  readonly durable: (partition: string, replica: ReplicaId) => number
  readonly view: Pick<MeshView, 'hasDeparted' | 'hasDisk' | 'isHeard' | 'mayInherit' | 'mayTakeWorld'>
  readonly stoppedMembers: Pick<StoppedMembers, 'get'>
  readonly isStopping: () => boolean
}

/**
 * Records in the strong keys which servers host which worlds. A server's journal decides what it hosts, and its
 * entries follow the journal. Servers rely on these entries when they drop a world, so that two hosts never both
 * drop it, each counting on the other.
 */
export class WorldHosts {
  /** The worlds that are being dropped here, until that has ended. */
  private readonly leaving = new Set<string>()
  private readonly waiters: (() => void)[] = []
  private timer: Timer | undefined
  private isAtWork = false
  /** The codes of the failures since the last success, each of which is logged once. */
  private readonly failures = new Set<string>()
  private isAsked = false
  private stopped = false

  constructor(private readonly options: WorldHostsOptions) {
    options.store.watch(HOST_PREFIX, () => this.changed())
    this.changed()
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
  }

  /** Other servers that host a world and do not want to drop it, as far as known here. */
  others(world: string): string[] {
    return this.entries(worldPrefix(world)).flatMap(({ entry, server }) =>
      entry.state === 'hosts' && server !== this.options.serverId ? [server] : [],
    )
  }

  /** Those of them that may take the world over from this server. */
  heirs(world: string): string[] {
    const { serverId, view } = this.options
    return this.others(world).filter((server) => view.mayTakeWorld(world, server, serverId))
  }

  /** Whether there are heirs, and none of them is heard or known to have stopped. */
  areHeirsSilent(world: string): boolean {
    const { stoppedMembers, view } = this.options
    const heirs = this.heirs(world)
    return heirs.length > 0 && !heirs.some((server) => view.isHeard(server) || stoppedMembers.get(server))
  }

  /**
   * An heir that is stopped, and whose standing report shows that its disk has all of `rows`. There is none while another host
   * runs, because that one could make or get further writes which the report lacks.
   */
  stoppedHeir(world: string, rows: readonly HeldRow[]): string | undefined {
    const { stoppedMembers, view } = this.options
    if (this.others(world).some((server) => !stoppedMembers.get(server) && view.isHeard(server)))
      return undefined
    return this.heirs(world).find((server) => {
      const stopped = stoppedMembers.get(server)
      return stopped !== undefined && hasOnDisk(stopped, partitionOfWorld(world), rows)
    })
  }

  /** Other members that have asked to hand a world over. One whose departure has failed still holds it, and is stopped. */
  leavers(world: string): string[] {
    const { serverId, view } = this.options
    return this.entries(worldPrefix(world)).flatMap(({ entry, server }) =>
      entry.state !== 'hosts' && server !== serverId && !view.hasDeparted(server) ? [server] : [],
    )
  }

  /** Schedules a check, because the hosted worlds have changed or awaited writes may have arrived. */
  changed(): void {
    this.isAsked = true
    if (this.isAtWork || this.stopped) return
    this.isAtWork = true
    this.timer?.cancel()
    this.options.environment.scheduler.soon(() => void this.work())
  }

  /** Resolves when this server's entries are in the strong keys, or when the attempt to write them has failed. */
  whenEntered(): Promise<void> {
    if (!this.isAtWork) return Promise.resolve()
    return new Promise((resolve) => this.waiters.push(resolve))
  }

  /**
   * Resolves when other hosts hold all of `rows` on disk. This server may then drop the world.
   * Call `settle` afterwards, whatever the outcome.
   * @throws ConflictError if no host confirms in time, and any error of the strong keys
   */
  async handOver(world: string, rows: readonly HeldRow[], untilMs: number): Promise<void> {
    const { logger, serverId, view } = this.options
    this.leaving.add(world)
    // Different hosts may confirm the slices, because each of them hands over all that it has in its turn.
    for (let first = 0; first === 0 || first < rows.length; first += MAX_HELD_ROWS) {
      const heir = await this.awaitConfirmation(world, rows.slice(first, first + MAX_HELD_ROWS), untilMs)
      if (view.hasDisk(serverId) && !view.hasDisk(heir))
        logger.warn(
          { world, serverId: heir },
          'a memory-only host takes this world over, and loses it when it stops. Add the world to a server with a disk first',
        )
    }
  }

  /** Resolves with the host that has confirmed. */
  private async awaitConfirmation(world: string, rows: readonly HeldRow[], untilMs: number): Promise<string> {
    const { environment, serverId, store } = this.options
    const { clock, scheduler } = environment
    const key = hostKey(world, serverId)
    const timeoutMs = Math.max(1, untilMs - clock.monotonicMs())
    const value = encodeHostEntry({ state: 'leaves', rows })
    const { revision } = await store.transact(
      { success: [{ kind: 'put', key, value, lease: 0 }] },
      { timeoutMs },
    )
    for (;;) {
      const found = store.get(key)
      // An answer to an earlier attempt does not cover these rows.
      const entry = found && found.modRevision > revision ? decodeHostEntry(found.value) : undefined
      if (entry?.state === 'left') return entry.to
      if (this.stopped) throw new NotRunningError('the node stopped')
      if (clock.monotonicMs() >= untilMs)
        throw new ConflictError(`no other host of ${world} holds all of the data that this server has`)
      const heir = found?.modRevision === revision ? this.stoppedHeir(world, rows) : undefined
      if (heir !== undefined && (await this.confirmFor(heir, world, untilMs))) return heir
      await new Promise<void>((resolve) => scheduler.after(LOOK_EVERY_MS, resolve))
    }
  }

  /** Writes the confirmation that a stopped heir would give, unless it has started or dropped the world meanwhile. */
  private async confirmFor(heir: string, world: string, untilMs: number): Promise<boolean> {
    const { environment, serverId, store } = this.options
    const key = hostKey(world, serverId)
    const { succeeded } = await store.transact(
      {
        comparisons: [key, hostKey(world, heir), STANDING_PREFIX + heir].map((each) =>
          unchanged(store, each),
        ),
        success: [{ kind: 'put', key, value: encodeHostEntry({ state: 'left', to: heir }), lease: 0 }],
      },
      { timeoutMs: Math.max(1, untilMs - environment.clock.monotonicMs()) },
    )
    return succeeded
  }

  /** Ends a hand-over, whether or not the world was dropped. */
  settle(world: string): void {
    this.leaving.delete(world)
    this.changed()
  }

  /** Updates the strong keys to match the local state. */
  private async work(): Promise<void> {
    let restMs: number | undefined
    try {
      while (this.isAsked && !this.stopped) {
        this.isAsked = false
        const { changes, isAwaited } = this.due()
        while (changes.length > 0)
          await Promise.all(
            changes.splice(0, WRITES_AT_ONCE).map((each) => this.options.store.transact(each)),
          )
        restMs = isAwaited ? LOOK_EVERY_MS : undefined
        this.failures.clear()
      }
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      restMs = RETRY_MS
      // A missing majority is ordinary while a network starts, and is reported elsewhere.
      if (!this.failures.has(error.code) && !this.stopped)
        this.options.logger[error instanceof NoQuorumError ? 'info' : 'warn'](
          { error },
          'the mesh has not recorded which worlds this server hosts, so no other server can hand one over to it; this server keeps trying',
        )
      this.failures.add(error.code)
    }
    this.isAtWork = false
    for (const resolve of this.waiters.splice(0)) resolve()
    if (restMs === undefined || this.stopped) return
    this.timer = this.options.environment.scheduler.after(restMs, () => this.changed())
  }

  /** `isAwaited`: another server waits for this one. */
  private due(): { changes: StrongTransaction[]; isAwaited: boolean } {
    const { isStopping, partitions, serverId, view } = this.options
    const changes: StrongTransaction[] = []
    let isAwaited = false
    // A server that stops has already decided what it hands over itself.
    const confirms = view.mayInherit(serverId) && !isStopping()
    const hosted = new Map(partitions.worlds().map((world) => [keySegment(world), world]))
    const entries = this.entries(HOST_PREFIX)
    const own = new Map(entries.filter(({ server }) => server === serverId).map((each) => [each.world, each]))
    const leaving = new Set([...this.leaving].map(keySegment))
    for (const world of hosted.keys()) {
      const entry = own.get(world)
      if (entry?.entry.state !== 'hosts' && !leaving.has(world))
        changes.push(replace(`${HOST_PREFIX}${world}/${serverId}`, entry?.stored, { state: 'hosts' }))
    }
    for (const { entry, server, stored, world } of entries) {
      if (server === serverId) {
        // A world that is only visited is left through a hand-over too, so its entry stays while that runs.
        if (!hosted.has(world) && !leaving.has(world)) changes.push(replace(stored.key, stored, undefined))
        continue
      }
      const mine = own.get(world)
      if (view.hasDeparted(server)) changes.push(replace(stored.key, stored, undefined))
      else if (entry.state === 'leaves' && mine?.entry.state === 'hosts' && !leaving.has(world) && confirms) {
        const name = hosted.get(world)
        if (name !== undefined && view.mayTakeWorld(name, serverId, server) && this.hasAll(name, entry.rows))
          changes.push(replace(stored.key, stored, { state: 'left', to: serverId }, mine.stored))
        else isAwaited = true
      }
    }
    return { changes, isAwaited }
  }

  private hasAll(world: string, rows: readonly HeldRow[]): boolean {
    const { durable, partitions } = this.options
    const partition = partitions.byName.get(partitionOfWorld(world))!
    return hasAll(partition, rows, (replica) => durable(partition.name, replica))
  }

  /** Entries written by a later version are ignored. */
  private entries(prefix: string): Entry[] {
    return this.options.store.list(prefix).flatMap((stored) => {
      const [, world, server] = stored.key.split('/')
      try {
        return [{ world: world!, server: server!, stored, entry: decodeHostEntry(stored.value) }]
      } catch (error) {
        if (!(error instanceof FrameError)) throw error
        this.options.logger.warn({ key: stored.key, error }, 'the host of a world cannot be read')
        return []
      }
    })
  }
}

interface Entry {
  /** The world's name, escaped as in the key. */
  readonly world: string
  readonly server: string
  readonly stored: KeyValue
  readonly entry: HostEntry
}

/** A compare-and-set that replaces the entry unless it, or `also`, has changed since it was read. */
function replace(
  key: string,
  before: KeyValue | undefined,
  entry: HostEntry | undefined,
  also?: KeyValue,
): StrongTransaction {
  const isAs = (name: string, revision: number) =>
    ({ key: name, target: 'mod-revision', operator: '=', operand: revision }) as const
  return {
    comparisons: [isAs(key, before?.modRevision ?? 0), ...(also ? [isAs(also.key, also.modRevision)] : [])],
    success: [
      entry === undefined
        ? { kind: 'delete', key }
        : { kind: 'put', key, value: encodeHostEntry(entry), lease: 0 },
    ],
  }
}

function worldPrefix(world: string): string {
  return `${HOST_PREFIX}${keySegment(world)}/`
}

function hostKey(world: string, server: string): string {
  return worldPrefix(world) + server
}
