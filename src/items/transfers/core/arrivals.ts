import type { ReplicaId } from '../../../base/model/identity.js'
import { CellKind } from '../../../state/model/cell.js'
import { lesser } from '../../../state/model/rights.js'
import type { EntryRow } from '../../../state/model/rows.js'
import { despiteDamage } from '../../../state/packed/damage.js'
import type { Partition } from '../../../state/partition/partition.js'
import { type Transit, transitOf } from '../../../state/table/namespace.js'
import { Candidates } from './candidates.js'

/** Kinds of items looked at in one slice. */
const LOOKS_PER_SLICE = 256
/** The delay before retrying items that could be neither delivered nor passed on. */
export const LOOK_AGAIN_US = 1_000_000

/** Items in transit to which this server has the rights. */
export interface Arrival extends Transit {
  /** The transit entry, which is in the shared partition. */
  readonly entry: EntryRow
  readonly item: string
  readonly amount: number
}

export interface ArrivalPorts {
  /** The shared partition. */
  readonly partition: Partition
  /** Whether this server takes writes in the storages of a world. */
  readonly hosts: (world: string) => boolean
  /** Another server that hosts the world and can be reached. */
  readonly receiver: (world: string) => ReplicaId | undefined
  /** How many of the items their storage has space for. The others stay in transit. */
  readonly fits: (arrival: Arrival) => number
  /** Atomically withdraws the items from transit and deposits them in their target storage. */
  readonly deliver: (arrival: Arrival) => void
  /** Grants the rights to the items to another receiver. */
  readonly passOn: (arrival: Arrival, receiver: ReplicaId) => void
  /** Whether the transfer that sent the items is known to no longer lead to their target. */
  readonly isAbandoned: (arrival: Arrival) => boolean
  /** Atomically withdraws the items from transit and puts them on their way back to their source. */
  readonly sendBack: (arrival: Arrival) => void
}

/**
 * Handles items in transit. It is a pure state machine: changes and time come in, and writes go out through its
 * ports.
 *
 * Whoever holds the rights to the items is their receiver. Only that server deposits them in the target, or passes
 * the rights on if it does not host the world, so servers never need to agree on a receiver (docs/guide/worlds.md).
 * For the same reason only that server sends back what an abandoned transfer could not deliver.
 */
export class Arrivals {
  private readonly candidates: Candidates
  /** When the next step is due. Undefined means not before something changes. */
  private dueUs: number | undefined = 0

  constructor(private readonly ports: ArrivalPorts) {
    this.candidates = new Candidates(() => entriesInTransit(ports.partition))
    ports.partition.table.holders.add({ forget: (entry) => this.candidates.remove(entry) })
  }

  get nextUs(): number | undefined {
    return this.dueUs
  }

  /** Notes a changed entry of the shared partition, and returns whether it holds items in transit. */
  changed(entry: EntryRow): boolean {
    if (transitOf(this.ports.partition.table.namespaceOf(entry).name) === undefined) return false
    this.candidates.mark(entry)
    this.dueUs = 0
    return true
  }

  /** As `changed`, for a cell of any partition. */
  changedAt(namespace: string, item: string): boolean {
    if (transitOf(namespace) === undefined) return false
    const entry = this.ports.partition.table.findNamespace(CellKind.counter, namespace)?.entries.get(item)
    return entry !== undefined && this.changed(entry)
  }

  /** One slice of work. */
  step(nowUs: number): void {
    if (this.dueUs === undefined || this.dueUs > nowUs) return
    for (let looks = 0; looks < LOOKS_PER_SLICE; looks++) {
      const entry = this.candidates.next()
      if (entry === undefined) {
        this.dueUs = this.candidates.isWaiting ? nowUs + LOOK_AGAIN_US : undefined
        this.candidates.retry()
        return
      }
      this.take(entry)
    }
  }

  private take(entry: EntryRow): void {
    const { isAbandoned, partition, sendBack } = this.ports
    const { own, table } = partition
    const transit = transitOf(table.namespaceOf(entry).name)!
    const total = table.total(entry)
    if (total <= 0) return
    const backed = lesser(total, own.rights(entry))
    const amount = Number(lesser(backed, Number.MAX_SAFE_INTEGER))
    if (backed > amount) this.candidates.mark(entry)
    const arrival = { ...transit, entry, item: table.keyOf(entry), amount }
    const stuck = amount > 0 ? (despiteDamage(() => this.forward(arrival)) ?? amount) : 0
    if (stuck > 0 && isAbandoned(arrival)) sendBack({ ...arrival, amount: stuck })
    // Without rights it waits too, since they may be with a former replica of this server.
    if (stuck > 0 || amount <= 0) this.candidates.wait(entry)
  }

  /** Delivers the items or passes them on, and returns how many can go nowhere. */
  private forward(arrival: Arrival): number {
    const { deliver, fits, hosts, passOn, receiver } = this.ports
    const { amount, isReturning, target } = arrival
    if (hosts(target.world)) {
      const fitting = isReturning ? amount : fits(arrival)
      if (fitting > 0) deliver({ ...arrival, amount: fitting })
      return amount - fitting
    }
    const next = receiver(target.world)
    if (next === undefined) return amount
    passOn(arrival, next)
    return 0
  }
}

function* entriesInTransit({ table }: Partition): IterableIterator<EntryRow> {
  for (const { entries, kind, name } of table.awakeNamespaces()) {
    if (kind === CellKind.counter && transitOf(name) !== undefined) yield* entries.values()
  }
}
