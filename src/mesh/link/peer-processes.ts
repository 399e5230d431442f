import { encodeMessage } from '../../base/codec/encode.js'
import { MessageType } from '../../base/codec/message-type.js'
import { DialError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Channel, Clock, Scheduler } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import type { WitnessedEnd } from './core/evidence.js'
import type { Link, LinkDownReason } from './link.js'
import { whereaboutsIn } from './successors.js'

/** The most servers whose processes are remembered. The one that has linked least recently is forgotten first. */
const MAX_SERVERS = 1_024
/** The most earlier processes of one server that are remembered, the latest first. */
const MAX_FORMER = 8
/** When a server that has dialled this one is dialled back, until it has been reached. A busy one may miss a handshake. */
const DIAL_BACK_AFTER_MS = [0, 10_000, 60_000]
/** The pause before each check of a port. It also lets a dying process close its listener after its connections. */
const CHECK_PAUSE_MS = 50
const CHECK_EVERY_MS = 250
/** How long after its end a process's last heartbeat may still be relayed. */
const LAST_HEARTBEAT_MS = 1_000
/** How long an operator's question waits for a port that has refused connections before. */
const KNOCK_MS = 1_000
/** How often, and for how long, the port of a lasting server is watched after its process has ended. */
const WATCH = { everyMs: 2_000, forMs: 3_600_000 } as const
/** A port that has been out of sight for longer may have had a process that played. One lost knock fits into this time. */
const OUT_OF_SIGHT_MS = 3 * WATCH.everyMs

interface PeerProcess {
  readonly instanceId: string
  readonly replica: ReplicaId
  readonly publicKey: Uint8Array
  /** Undefined unless its server is lasting. */
  readonly machine: string | undefined
  /** Undefined once it has closed. */
  link: Link | undefined
  /** The instance ids of the watched processes that this one has succeeded. */
  readonly former: readonly string[]
  /** Where this process has accepted a connection without a proxy or address translation in between. */
  directAddress?: string
  /** Whether it is lasting, or has asked to be watched. Other processes cost no connections, and are not remembered. */
  isWatched?: true
  /** Whether it has asked, as a server does whose saves can be taken over. */
  hasTakeOver?: true
  isDiallingBack?: boolean
  /** A first attempt to reach its port directly has ended, or it has no port. */
  wasTried?: true
  isRefused?: boolean
  /** The monotonic time at which its link has closed. */
  unlinkedMs?: number
  /** Its side has closed the link, and it had been heard without a gap until then. */
  wasHeardToEnd?: boolean
  /** See `WitnessedEnd`. */
  steadyMs?: number
  occupant?: Uint8Array | undefined
  /** The monotonic time until which its port has been seen to be vacant without a gap. */
  vacantUntilMs?: number | undefined
  /** The monotonic time before which its port is not checked again. */
  nextCheckMs: number
}

export interface PeerProcessPorts {
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly stopping: AbortSignal
  /** See `unsteadyAfterMs`. */
  readonly unsteadyAfterMs: number
  /** Opens a channel, and does not greet. @throws DialError */
  dial(address: string): Promise<Channel>
}

/**
 * Collects evidence that the process of a linked server has ended, which silence never proves. There are two kinds: a later
 * process of that server has linked, or the link has closed and the operating system refuses connections at a port where that
 * very process had accepted one. A refusal counts only at an address that was reached directly, because a proxy can go down
 * while the server behind it plays on.
 */
export class PeerProcesses {
  /** A process is removed when its link closes, unless it or a former one was watched. Those stay until their server is retired. */
  private readonly latest = new Map<string, PeerProcess>()
  private wantsWatching = false

  constructor(private readonly ports: PeerProcessPorts) {}

  linkUp(link: Link): void {
    const { features, instanceId, publicKey, serverId } = link.remote
    const known = this.latest.get(serverId)
    const former = known ? [...(known.isWatched ? [known.instanceId] : []), ...known.former] : []
    const process: PeerProcess =
      known?.instanceId === instanceId
        ? Object.assign(known, { link, isRefused: false, wasHeardToEnd: false, vacantUntilMs: undefined })
        : {
            instanceId,
            replica: link.remote.replicaId,
            publicKey,
            machine: whereaboutsIn(features).machine,
            link,
            former: former.filter((id) => id !== instanceId).slice(0, MAX_FORMER),
            nextCheckMs: 0,
          }
    this.latest.delete(serverId)
    this.latest.set(serverId, process)
    if (this.latest.size > MAX_SERVERS) this.latest.delete(this.latest.keys().next().value!)
    if (this.wantsWatching) askToWatch(link)
    if (process.machine !== undefined) this.reach(process, link)
  }

  /** From now on, peers may need evidence that this process has ended. */
  askToBeWatched(): void {
    if (this.wantsWatching) return
    this.wantsWatching = true
    for (const { link } of this.latest.values()) if (link) askToWatch(link)
  }

  /** The process at the other end has asked for that. */
  watch(link: Link): void {
    const process = this.latest.get(link.remote.serverId)
    if (process?.link !== link) return
    process.hasTakeOver = true
    this.reach(process, link)
  }

  private reach(process: PeerProcess, link: Link): void {
    process.isWatched = true
    if (link.remote.listenAddress === '') process.wasTried = true
    if (link.remote.listenAddress === '' || process.isDiallingBack) return
    process.isDiallingBack = true
    void this.dialBack(process, link.remote.listenAddress).finally(() => (process.isDiallingBack = false))
  }

  /** Checks the port at once, because the machine itself may soon be gone too. */
  linkDown(link: Link, { by }: LinkDownReason): void {
    const { clock, unsteadyAfterMs } = this.ports
    const { serverId } = link.remote
    const process = this.latest.get(serverId)
    if (process?.link !== link) return
    process.link = undefined
    const nowMs = clock.monotonicMs()
    process.unlinkedMs = nowMs
    process.steadyMs = nowMs - link.steadySinceMs
    process.occupant = undefined
    // What arrives in one burst with the end, after a silence, may lack the writes that the process had yet to send.
    process.wasHeardToEnd =
      by !== 'local' && nowMs - link.lastHeardMs <= unsteadyAfterMs && process.steadyMs >= unsteadyAfterMs
    process.vacantUntilMs = process.wasHeardToEnd && process.directAddress !== undefined ? nowMs : undefined
    if (process.isWatched) void this.checkPort(process).then(() => this.watchPort(serverId, process, nowMs))
    else if (process.former.length === 0) this.latest.delete(serverId)
  }

  /** A login waits for no retired server, so it needs no evidence about one. */
  forgetRetired(isRetired: (replica: ReplicaId) => boolean): void {
    for (const [server, { link, replica }] of this.latest)
      if (!link && isRetired(replica)) this.latest.delete(server)
  }

  /** A dial has led to this channel, whose key tells which of the linked processes has accepted it. */
  reached({ directAddress, remotePublicKey }: Channel): void {
    if (directAddress === undefined) return
    for (const process of this.latest.values())
      if (process.link && sameBytes(process.link.remote.publicKey, remotePublicKey))
        process.directAddress = directAddress
  }

  /** Whether this server has a link to the process whose instance id begins with `tag`. */
  isLinked(server: string, tag: string): boolean {
    const process = this.latest.get(server)
    return process?.link !== undefined && process.instanceId.startsWith(tag)
  }

  /** Whether the process whose instance id begins with `tag` is known to have ended. If not, a later call may know more. */
  hasEnded(server: string, tag: string): boolean {
    const process = this.latest.get(server)
    if (!process) return false
    if (!process.instanceId.startsWith(tag)) return process.former.some((id) => id.startsWith(tag))
    void this.checkPort(process)
    return process.isRefused === true
  }

  /**
   * Whether a server that has been silent for so long is known not to run. Its last linked process must have ended, no later
   * one may have been heard through others, and its port must still refuse connections.
   */
  async isDown(server: string, silentMs: number): Promise<boolean> {
    const { scheduler, stopping } = this.ports
    const process = this.latest.get(server)
    if (!process?.isRefused || this.wasHeardLater(process, silentMs)) return false
    const knock = this.knock(process.directAddress!)
    return isRefusal(await Promise.race([knock, pause(scheduler, KNOCK_MS, stopping)]))
  }

  /** How the last process of a lasting server with that key has ended, if this server heard it until then and nobody has since. */
  witnessedEnd(server: string, publicKey: Uint8Array, silentMs: number): WitnessedEnd | undefined {
    const process = this.latest.get(server)
    if (!process?.wasHeardToEnd || process.machine === undefined) return undefined
    if (!sameBytes(process.publicKey, publicKey) || this.wasHeardLater(process, silentMs)) return undefined
    const { machine, occupant, steadyMs = 0, unlinkedMs: atMs = 0 } = process
    return { machine, atMs, steadyMs, occupant, isPortInSight: this.isInSight(process) }
  }

  /** Brings `witnessedEnd` up to date, since the server may have come back with its disk after the last knock. */
  async lookAgain(server: string): Promise<void> {
    const process = this.latest.get(server)
    if (process && this.isInSight(process))
      this.noteVacancy(process, await this.knock(process.directAddress!))
  }

  private wasHeardLater({ unlinkedMs = 0 }: PeerProcess, silentMs: number): boolean {
    return this.ports.clock.monotonicMs() - silentMs > unlinkedMs + LAST_HEARTBEAT_MS
  }

  /** The linked servers with take-over whose crash this server could not tell from silence, because it cannot reach their ports directly. */
  unwatchable(): string[] {
    return [...this.latest].flatMap(([server, { directAddress, hasTakeOver, link, wasTried }]) =>
      link && hasTakeOver && wasTried && directAddress === undefined ? [server] : [],
    )
  }

  /** A link that the other server has opened does not show that its own address can be reached from here. */
  private async dialBack(process: PeerProcess, address: string): Promise<void> {
    const { scheduler, stopping } = this.ports
    for (const afterMs of DIAL_BACK_AFTER_MS) {
      await pause(scheduler, afterMs, stopping)
      if (!process.link || stopping.aborted || process.directAddress !== undefined) return
      const found = await this.knock(address)
      process.wasTried = true
      if (found instanceof Error) continue
      this.reached(found)
      return
    }
  }

  private async checkPort(process: PeerProcess): Promise<void> {
    const { clock, scheduler, stopping } = this.ports
    const { directAddress, link } = process
    if (!directAddress || link || process.isRefused || clock.monotonicMs() < process.nextCheckMs) return
    process.nextCheckMs = Number.POSITIVE_INFINITY
    await pause(scheduler, CHECK_PAUSE_MS, stopping)
    if (stopping.aborted) return
    const found = await this.knock(directAddress)
    process.nextCheckMs = clock.monotonicMs() + CHECK_EVERY_MS
    if (isRefusal(found) && !process.link) process.isRefused = true
    this.noteVacancy(process, found)
  }

  /** A supervisor may start the server again with its disk, and that process may play while it is cut off. */
  private async watchPort(server: string, process: PeerProcess, unlinkedMs: number): Promise<void> {
    const { clock, scheduler, stopping } = this.ports
    const isWorthWatching = () =>
      process.machine !== undefined &&
      this.latest.get(server) === process &&
      process.unlinkedMs === unlinkedMs &&
      this.isInSight(process) &&
      clock.monotonicMs() < unlinkedMs + WATCH.forMs &&
      !stopping.aborted
    while (isWorthWatching()) {
      await pause(scheduler, WATCH.everyMs, stopping)
      if (isWorthWatching()) this.noteVacancy(process, await this.knock(process.directAddress!))
    }
  }

  private noteVacancy(process: PeerProcess, found: Channel | Error): void {
    process.occupant = found instanceof Error ? undefined : found.remotePublicKey
    if (!this.isInSight(process) || (found instanceof Error && !isRefusal(found))) return
    const isBack = !(found instanceof Error) && sameBytes(found.remotePublicKey, process.publicKey)
    process.vacantUntilMs = isBack ? undefined : this.ports.clock.monotonicMs()
    if (isBack) process.wasHeardToEnd = false
  }

  private isInSight({ vacantUntilMs }: PeerProcess): boolean {
    return vacantUntilMs !== undefined && this.ports.clock.monotonicMs() - vacantUntilMs <= OUT_OF_SIGHT_MS
  }

  /** Connects and hangs up. A greeting would compete with the link that exists. */
  private async knock(address: string): Promise<Channel | Error> {
    try {
      const channel = await this.ports.dial(address)
      channel.setHandler({ message: () => undefined, drain: () => undefined, closed: () => undefined })
      channel.close('the address was only being checked')
      return channel
    } catch (error) {
      return error as Error
    }
  }
}

function isRefusal(found: unknown): boolean {
  return found instanceof DialError && found.isRefused
}

function askToWatch(link: Link): void {
  link.sendControl(encodeMessage([MessageType.watchProcess]))
}
