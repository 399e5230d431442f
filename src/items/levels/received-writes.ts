import { serverOfReplica } from '../../base/model/identity.js'
import type { Scheduler, Timer } from '../../base/ports/environment.js'
import { Milestone, WriteGroup, type WritePosition } from '../../durable/commit/write-group.js'
import type { Acknowledgements } from '../../mesh/gossip/core/acknowledgements.js'
import type { LevelRead, LevelReads } from '../../mesh/gossip/core/level-reads.js'
import type { Partition } from '../../state/partition/partition.js'

/** The interval at which servers that do not hold a write yet are asked again. */
const ASK_EVERY_MS = 100

/** Stands for a write of another replica, which was durable there before this server received it. */
export class ReceivedWrite extends WriteGroup {
  constructor(
    readonly partition: Partition,
    readonly position: WritePosition,
  ) {
    super()
    this.durable.reach(undefined)
    this.numbered.reach(position)
  }
}

export interface HolderPollPorts {
  readonly serverId: string
  readonly scheduler: Scheduler
  readonly reads: LevelReads
  readonly acknowledgements: Acknowledgements
  readonly knownServers: (partition: string) => readonly string[]
  /** Called when another server has turned out to hold the write. */
  readonly acknowledged: () => void
}

/**
 * Finds out which servers hold a write of another replica. Servers acknowledge a write only to its writer, so anyone
 * else has to ask for their journal positions. The answers are entered into the table of acknowledgements.
 */
export class HolderPoll implements Disposable {
  /** Reached once this server's own journal holds the write, so that it may count itself. */
  readonly heldHere = new Milestone<WritePosition>()
  /** The servers that are being asked whether they hold the write, until they answer or the wait ends. */
  private readonly asked = new Map<string, LevelRead>()
  private timer: Timer | undefined

  constructor(
    private readonly write: ReceivedWrite,
    private readonly ports: HolderPollPorts,
  ) {
    this.poll()
  }

  [Symbol.dispose](): void {
    this.timer?.cancel()
    for (const read of this.asked.values()) this.ports.reads.cancel(read)
  }

  private poll(): void {
    const { knownServers, scheduler, serverId } = this.ports
    const { position } = this.write
    this.timer = scheduler.after(ASK_EVERY_MS, () => this.poll())
    if (serverOfReplica(position.replica) === serverId || this.holds(serverId)) this.heldHere.reach(position)
    for (const server of knownServers(position.partition))
      if (server !== serverId && !this.asked.has(server) && !this.holds(server)) this.ask(server)
  }

  private ask(server: string): void {
    const { acknowledged, acknowledgements, reads } = this.ports
    const { partition, replica, number } = this.write.position
    const read: LevelRead = {
      partition: this.write.partition,
      level: 'STRONG',
      from: server,
      ready: (positions) => {
        this.asked.delete(server)
        const isHeld = (positions.get(replica) ?? 0) >= number
        if (isHeld && acknowledgements.raise(server, partition, replica, number)) acknowledged()
      },
    }
    this.asked.set(server, read)
    reads.begin(read)
  }

  private holds(server: string): boolean {
    const { partition, replica, number } = this.write.position
    return this.ports.acknowledgements.get(server, partition, replica) >= number
  }
}
