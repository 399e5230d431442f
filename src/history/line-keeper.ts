import { type ReplicaId, serverOfReplica } from '../base/model/identity.js'
import type { Environment } from '../base/ports/environment.js'
import { holdsWithin } from '../base/util/deadline.js'
import { inSlices } from '../base/util/slices.js'
import { partitionOfWorld } from '../durable/commit/partitions.js'
import type { CopyStore } from '../durable/ledger/copy-store.js'
import { isWithin, serverOfRun } from '../durable/ledger/core/spans.js'
import type { StoredEntry } from '../durable/ledger/entry.js'
import { decodeLine, linesIn } from '../durable/ledger/lines.js'
import { hasAll } from '../mesh/membership/core/host-entry.js'
import type { Partition } from '../state/partition/partition.js'
import type { LineBatch, NeededWrite } from './core/copy-messages.js'
import { continues, type HeldRun, heldRunOf } from './core/passing.js'

/** How long a batch waits for its writes. Its server then sends it again. */
const WRITES_WAIT_MS = 1_000
/** A server goes on from the newest of its runs that the keeper knows. */
const RUNS_ANSWERED = 16

export interface LineKeeperOptions {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly partitions: ReadonlyMap<string, Partition>
  /** The highest sequence number of a replica that is durable in this server's journal. */
  readonly durable: (partition: string, replica: ReplicaId) => number
  readonly isMember: (server: string) => boolean
  /** Undefined unless this server is a keeper with a ledger. */
  readonly copies: () => Promise<CopyStore | undefined>
}

/** Takes the lines that other servers pass to this keeper, each only once the journal holds its write (invariant G4). */
export class LineKeeper {
  constructor(private readonly options: LineKeeperOptions) {}

  /** Stores a batch if it is due, and returns what is held of that server. Undefined if no copies are kept. @throws DiskError */
  async take(server: string, batch: LineBatch | undefined): Promise<HeldRun[] | undefined> {
    const store = await this.options.copies()
    if (!store) return undefined
    if (batch && isOwnBatch(server, batch)) await this.store(store, batch)
    await store.restate(this.options.isMember)
    const own = [...store.spans()].filter(([run]) => serverOfRun(run) === server)
    // A server forgets its starts without lines, and a restored one has only old runs. It would send a run that is left out for ever.
    const needed = [store.latestRunOf(server), batch?.span.run.id]
    return own
      .filter(([run], at) => at >= own.length - RUNS_ANSWERED || needed.includes(run))
      .map(([, spans]) => heldRunOf(spans))
  }

  /** A partition that this keeper does not host needs nothing, since its lines are left out. */
  holds(needs: readonly NeededWrite[]): boolean {
    const { durable, partitions } = this.options
    return needs.every((write) => {
      const partition = partitions.get(write.partition)
      return !partition || hasAll(partition, [write], (replica) => durable(partition.name, replica))
    })
  }

  private async store(store: CopyStore, { follows, lines, needs, span }: LineBatch): Promise<void> {
    const { environment, partitions } = this.options
    if (!(await holdsWithin(environment, () => this.holds(needs), WRITES_WAIT_MS))) return
    const hosted = new Set(partitions.keys())
    const ranges = new Map([[span.run.id, [[span.after, span.upTo] as const]]])
    const entries: StoredEntry[] = []
    const lacksWorlds = new Set<string>()
    await inSlices(environment, linesIn(lines), ({ line }) => {
      const entry = decodeLine(line)
      if (typeof entry === 'string' || 'runningMs' in entry) return
      if (!entry.origin || !isWithin(entry.origin, ranges)) return
      const world = entry.type === 'gap' ? undefined : entry.world
      if (world === undefined || hosted.has(partitionOfWorld(world))) entries.push(entry)
      else lacksWorlds.add(world)
    })
    await store.append({ ...span, lacksWorlds: [...lacksWorlds] }, entries, () =>
      continues(store.spans().get(span.run.id), follows),
    )
  }
}

/** A server may speak only for its own name. */
function isOwnBatch(server: string, { follows, span: { after, run, upTo } }: LineBatch): boolean {
  const isOrdered = follows <= after && after <= upTo
  return isOrdered && serverOfRun(run.id) === server && serverOfReplica(run.replica) === server
}
