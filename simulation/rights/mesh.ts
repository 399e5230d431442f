import { type ReplicaId, replicaId, serverOfReplica } from '../../src/base/model/identity.js'
import type { Operation } from '../../src/consensus/kv/commands.js'
import { encodeStanding } from '../../src/mesh/membership/core/retirement.js'
import { writeStanding } from '../../src/mesh/membership/retirement-records.js'
import { Books, type Moves } from './books.js'
import { Circumstances } from './circumstances.js'
import { type Disk, movesOn } from './journal.js'
import { Server, type Surroundings } from './server.js'
import { StrongLog } from './strong-log.js'

/** The servers and disks of one history. Each map has at most one entry for each of `NAMES`. */
export class Mesh implements Surroundings {
  readonly books = new Books()
  readonly log = new StrongLog()
  readonly running = new Map<string, Server>()
  /** The last runs of the servers that are off and still have their disks. */
  readonly stopped = new Map<string, Server>()
  readonly backups = new Map<string, Disk>()
  readonly incarnations = new Map<string, number>()
  readonly circumstances = new Circumstances(() => this.withDisks, this.books, this.log)
  /** The retired replicas that some server has reported as folded twice. */
  readonly doubleFolds = new Set<ReplicaId>()
  withdrawalIds = 0

  get withDisks(): Server[] {
    return [...this.running.values(), ...this.stopped.values()]
  }

  /** The moves that some server still has. */
  get held(): Moves {
    return this.withDisks.reduce((all, { journal }) => all | journal.moves, 0n)
  }

  /** One digit keeps the replicas of a name in order, and no history has 36 of them. */
  nextReplica(name: string): ReplicaId {
    const incarnation = (this.incarnations.get(name) ?? 0) + 1
    this.incarnations.set(name, incarnation)
    return replicaId(name, incarnation.toString(36))
  }

  /** Starts a server without links, in place of any other of its name. */
  boot(disk: Disk): void {
    const { replica } = disk
    const starts = disk.starts + 1
    this.remove(serverOfReplica(replica))
    const server = new Server(this, { ...disk, starts })
    this.running.set(server.name, server)
    this.circumstances.started(server)
    this.countLosses()
    server.store.sendSlowly({ success: writeStanding(server.name, encodeStanding({ replica, starts })) })
  }

  stop(server: Server): void {
    this.remove(server.name)
    this.stopped.set(server.name, server)
  }

  destroy(name: string): void {
    this.remove(name)
    this.countLosses()
  }

  backUp({ journal, name }: Server): void {
    const disk = journal.copy('synced')
    this.backups.set(name, disk)
    this.books.seen |= movesOn(disk)
  }

  cut(one: Server, other: Server): void {
    one.links.delete(other.name)
    other.links.delete(one.name)
    one.startup.linkDown(other.name)
    other.startup.linkDown(one.name)
  }

  isolate(server: Server): void {
    for (const other of server.links.values()) this.cut(server, other)
  }

  verified(at: Server): void {
    if (this.withDisks.some((other) => other.hasLostWritesOf(at))) this.circumstances.restoredUnnoticed(at)
  }

  admitted(at: Server): void {
    this.circumstances.admitted(at)
  }

  proposed(at: Server, operations: readonly Operation[]): void {
    this.circumstances.proposed(at, operations)
  }

  foldBegun(at: Server, last: ReplicaId): void {
    this.circumstances.foldBegun(at, last)
  }

  foldReleased(at: Server, last: ReplicaId, doneAt: number): void {
    this.circumstances.released(at, last, doneAt)
  }

  decided(at: Server, maker: ReplicaId): void {
    this.circumstances.decided(at, maker)
  }

  toString(): string {
    return [...this.running.values()]
      .map(({ quantity, replica, rights }) => `${replica} has ${rights} of ${quantity}`)
      .join(', ')
  }

  private countLosses(): void {
    this.books.keepOnly(this.held)
    this.circumstances.findLostReclaims()
    this.circumstances.findLostFolds(this.books.sum('overdraw', this.books.seen) > 0)
  }

  private remove(name: string): void {
    const server = this.running.get(name)
    if (server) this.isolate(server)
    this.running.delete(name)
    this.stopped.delete(name)
  }
}
