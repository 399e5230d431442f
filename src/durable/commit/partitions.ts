import type { ReplicaId } from '../../base/model/identity.js'
import type { Tuning } from '../../base/model/tuning.js'
import { CellKind } from '../../state/model/cell.js'
import { GoneServers } from '../../state/model/gone-servers.js'
import { DELTA_BYTES } from '../../state/model/limits.js'
import type { EntryRow } from '../../state/model/rows.js'
import { Definitions } from '../../state/partition/definitions.js'
import { Partition, type ReplicaState } from '../../state/partition/partition.js'

/** Name of the partition that every server hosts. */
export const SHARED_PARTITION = ''

/** A world's partition is named after it with a prefix, so that no world can be mistaken for another kind. */
export function partitionOfWorld(world: string): string {
  return `world:${world}`
}

/** Undefined for the shared partition. */
export function worldOfPartition(name: string): string | undefined {
  return name === SHARED_PARTITION ? undefined : name.slice('world:'.length)
}

/** The partitions hosted here: the shared one, the configured worlds, and whatever the journal has. */
export class Partitions {
  /** The shared partition and at most `MAX_WORLDS` others. A world's partition is removed when the world is dropped. */
  readonly byName = new Map<string, Partition>()
  /**
   * This server's own cells of each dropped world. If it hosts the world again, they let it continue with the next
   * sequence number instead of reusing numbers (invariant I2). They are removed then, or when the server writes as a new
   * incarnation.
   */
  readonly dropped = new Map<string, Partition>()
  /**
   * The dropped partitions that this server is hosting again only to hand over rights that were granted to it too late.
   * Other servers do not count it as a host. Each is removed when the visit ends, or the application hosts the world.
   */
  readonly visited = new Set<string>()
  /** The configured worlds that had been dropped when this run began, so that it hosts them without their data. */
  readonly resumed = new Set<string>()
  readonly definitions = new Definitions()
  readonly gone = new GoneServers()
  /** Whether storages may fall asleep. It must be set before the first partition is hosted. */
  letsSleep = false
  /** Whether somebody must hear of each change to a storage, even while it is dormant. */
  isFollowed: (partition: Partition, storage: string) => boolean = () => false

  constructor(
    private readonly onChange: (partition: Partition, entry: EntryRow, writer?: ReplicaState) => void,
    private readonly runningTime?: { nowMs(): number },
    private readonly onContested?: (partition: Partition, storage: string, operationId: string) => void,
    private readonly tuning?: Tuning,
  ) {}

  get shared(): Partition {
    return this.host(SHARED_PARTITION)
  }

  /** Names of the worlds hosted here, sorted. */
  worlds(): string[] {
    const hosted = [...this.byName.keys()].filter((name) => !this.visited.has(name))
    return hosted.flatMap((name) => worldOfPartition(name) ?? []).sort()
  }

  host(name: string): Partition {
    let partition = this.byName.get(name)
    if (!partition) {
      partition = this.dropped.get(name) ?? this.create(name)
      this.dropped.delete(name)
      this.byName.set(name, partition)
    }
    return partition
  }

  /** Copies one replica's cells, yielding after each delta. The partition must not change in the meantime. */
  *copyOf(partition: Partition, replica: ReplicaId): Generator<void, Partition> {
    const copy = this.create(partition.name)
    let from = 0
    for (let delta = partition.deltaSince(replica, from, DELTA_BYTES); delta; ) {
      copy.merge(delta)
      from = delta.to
      yield
      delta = partition.deltaSince(replica, from, DELTA_BYTES)
    }
    return copy
  }

  /** Drops a partition and keeps only `copy`. */
  drop(partition: Partition, copy: Partition): void {
    this.byName.delete(partition.name)
    this.visited.delete(partition.name)
    this.dropped.set(partition.name, copy)
    this.forgetDefinitions(partition)
  }

  /** Discards the dropped partitions' cells of earlier replicas, whose sequence numbers will never be continued. */
  writeAs(replica: ReplicaId): void {
    for (const [name, copy] of this.dropped) {
      if (copy.known(replica) > 0) continue
      this.dropped.delete(name)
      this.forgetDefinitions(copy)
    }
  }

  /** Releases a discarded partition's references to item definitions. */
  private forgetDefinitions({ sleepers, table }: Partition): void {
    // A scan that is still under way may yet wake one of its storages, or put one to sleep.
    table.followers.delete(CellKind.counter)
    sleepers.cells.releaseDefinitions()
    for (const { entries, kind } of table.awakeNamespaces()) {
      if (kind !== CellKind.counter) continue
      for (const entry of entries.values()) this.definitions.removed(table.keyOf(entry))
    }
  }

  private create(name: string): Partition {
    const partition: Partition = new Partition(
      name,
      (entry, writer) => {
        if (this.byName.get(name) === partition) this.onChange(partition, entry, writer)
      },
      this.definitions,
      (storage, operationId) => {
        if (this.byName.get(name) === partition) this.onContested?.(partition, storage, operationId)
      },
      this.tuning,
    )
    partition.sleepers.isEnabled = this.letsSleep
    partition.sleepers.isFollowed = (storage) => this.isFollowed(partition, storage)
    partition.folds.gone = this.gone
    partition.clocks.own = this.runningTime
    return partition
  }
}
