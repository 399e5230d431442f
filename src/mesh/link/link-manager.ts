/**
 * A link is an authenticated, encrypted connection between two servers of one mesh, built in two layers.
 *
 * The transport supplies a `Channel`. Over WebSockets that is a Noise XX handshake (Perrin, "The Noise Protocol
 * Framework"), which proves each side's public key and yields a handshake hash. The hello exchange then negotiates
 * the protocol version and proves knowledge of the mesh secret with an HMAC bound to that hash, so a proof cannot be
 * replayed on another connection (hello-exchange.ts, proof.ts).
 *
 * docs/internals/protocol.md specifies the bytes, and docs/operations/security.md the threat model.
 */

import { CertificateError, ConfigError, type RefusalReason } from '../../base/model/errors.js'
import { type ReplicaId, replicaId } from '../../base/model/identity.js'
import { SWARM_SCHEME } from '../../base/model/swarm-address.js'
import { CLOSE_LINKS_MS } from '../../base/model/timings.js'
import type { Channel, ChannelHandler, Listener } from '../../base/ports/environment.js'
import { armLimit, pause } from '../../base/util/deadline.js'
import { Admission, REFUSED_ITSELF } from './admission.js'
import { checkAdvertised } from './advertised-address.js'
import { BACKEND_SCHEMES, serverAtBackend } from './backend-address.js'
import { Dialler, type DialNeed, type DialOutcome } from './dialler.js'
import { EventQueue } from './event-queue.js'
import { FrameCompression } from './frame-compression.js'
import { Greeting, type GreetingOutcome } from './greeting.js'
import {
  decodeHello,
  encodeHello,
  type Hello,
  INSTANCE_ID_BYTES,
  LARGE_ENVELOPES_FEATURE,
  PROTOCOL_VERSION,
  RELEASE_FEATURE,
  type Refusal,
} from './hello.js'
import { FROM_BEFORE_RESTORE, Lineage } from './lineage.js'
import type { Link, LinkDownReason } from './link.js'
import {
  type LinkManagerOptions,
  MAX_LINKS,
  MIN_SECRET_BYTES,
  type RelayStatus,
} from './link-manager-options.js'
import { processFeature } from './namesakes.js'
import { OpenLink } from './open-link.js'
import { PeerProcesses } from './peer-processes.js'
import { RefusalLog } from './refusal-log.js'
import { Successors } from './successors.js'
import { leadsTo, type Transport, Transports } from './transports.js'
import { Turns } from './turns.js'

/** Feature: this side can decompress frames. */
const DEFLATE_FEATURE = 'deflate'
/**
 * The limit on concurrent incoming hello exchanges. Beyond it the oldest is refused, since honest ones take
 * milliseconds.
 */
export const MAX_GREETINGS = 64

/**
 * Keeps one link to each server it can reach: listens, dials, greets, refuses, reconnects.
 *
 * Events of links reach the owner in order, each on a job of its own, never from within one of its own calls.
 */
export class LinkManager {
  /** This process's random id, hex; sent in every hello. */
  readonly instanceId: string
  readonly refusals: RefusalLog
  readonly processes: PeerProcesses
  readonly successors: Successors
  /** A link is removed when it closes. Beyond `MAX_LINKS`, further ones are refused with `too-many-links`. */
  private readonly open = new Map<string, OpenLink>()
  /** At most `MAX_GREETINGS` incoming ones, each removed when it ends. */
  private readonly greetings = new Set<Greeting>()
  private readonly dialler: Dialler
  private readonly admission: Admission
  readonly lineage: Lineage | undefined
  /** The features of this server's hello on each channel. */
  private readonly sentFeatures = new WeakMap<Channel, readonly string[]>()
  readonly turns: Turns
  private readonly compression: FrameCompression | undefined
  private readonly ways: Transports
  private readonly features: readonly string[]
  private readonly stopping = new AbortController()
  private listener: Listener | undefined
  private readonly events = new EventQueue()

  /** @throws ConfigError when the secret is too short to be one, or a name or address no peer would accept. */
  constructor(private readonly options: LinkManagerOptions) {
    if (options.secret.length < MIN_SECRET_BYTES) {
      throw new ConfigError(
        `the mesh secret has ${options.secret.length} bytes; ${MIN_SECRET_BYTES} are needed`,
      )
    }
    const { clock, compressor, processName, scheduler, random } = options.environment
    this.instanceId = Buffer.from(random.bytes(INSTANCE_ID_BYTES)).toString('hex')
    this.features = [
      ...(options.compression === false ? [] : [DEFLATE_FEATURE]),
      ...(processName === undefined ? [] : [processFeature(processName)]),
      LARGE_ENVELOPES_FEATURE,
      RELEASE_FEATURE,
      ...(options.features ?? []),
    ]
    requireValidHello(this.hello(replicaId(options.serverId, '0')))
    this.refusals = new RefusalLog(clock)
    this.turns = new Turns(clock, scheduler)
    this.compression = options.compression === false ? undefined : new FrameCompression(compressor)
    this.ways = new Transports(options.environment.network, options.relays ?? [])
    const { signal: stopping } = this.stopping
    this.processes = new PeerProcesses({
      clock,
      scheduler,
      stopping,
      unsteadyAfterMs: options.unsteadyAfterMs ?? 0,
      dial: (address) => this.connect(address),
    })
    this.successors = new Successors(clock)
    this.dialler = new Dialler({
      clock,
      scheduler,
      random,
      dial: (address) => this.dial(address),
      need: (serverId, address) => this.need(serverId, address),
      way: (address) => this.ways.to(address).place,
    })
    const linkedFeatures = () => [...this.open.values()].map(({ remote }) => remote.features)
    this.lineage = options.lineage && new Lineage(options.lineage, linkedFeatures)
    this.admission = new Admission({
      ownServerId: options.serverId,
      ownInstanceId: this.instanceId,
      ownFeatures: this.features,
      holdsName: () => options.holdsName?.() ?? false,
      maxLinks: options.maxLinks ?? MAX_LINKS,
      crowdedOut: () => options.crowdedOut?.(),
      nameOwner: (serverId, isGuest) => options.nameOwner?.(serverId, isGuest),
      refreshNames: async () => options.refreshNames?.() ?? true,
      areNamesStale: () => options.areNamesStale?.() ?? false,
      refusedBy: () => options.refusedBy?.(),
      hasDisk: (serverId) => options.hasDisk?.(serverId) ?? false,
      onSuccessor: ({ features, serverId }, key) => this.successors.seen(serverId, features, key),
      // An empty server without peers counts as loaded too, but writes as a new replica.
      onLoadedNamesake: ({ replicaId, serverId }) => {
        if (options.isCurrent?.(replicaId)) this.successors.seenWithoutKey(serverId)
      },
      isRetired: (replica) => options.isRetired?.(replica) ?? false,
      refusalByLineage: (hello, channel) =>
        options.unnamed?.refusal(hello, channel.remotePublicKey) ??
        this.lineage?.refusal(hello, this.sentFeatures.get(channel)!),
      isTrusted: (hello, channel) => options.trust?.admits(hello, channel) ?? true,
      links: this.open,
    })
  }

  /** Open links by server id. A live view. */
  get links(): ReadonlyMap<string, Link> {
    return this.open
  }

  /** See `stayOut`. */
  get staysOut(): boolean {
    return this.admission.staysOut
  }

  /** See `giveWay`. */
  get hasGivenWay(): boolean {
    return this.admission.hasGivenWay
  }

  /** The state of this server's connections to its backends and its swarm, if it has them. */
  get relayStatus(): Readonly<Record<'backend' | 'secondBackend' | 'swarm', RelayStatus | undefined>> {
    const of = (scheme: string) => this.ways.relays.find(({ relay }) => relay.scheme === scheme)?.relay.status
    return { backend: of(BACKEND_SCHEMES[0]), secondBackend: of(BACKEND_SCHEMES[1]), swarm: of(SWARM_SCHEME) }
  }

  /** `ws://host:port` that others may dial (advertised or bound); '' when this server only dials. */
  get listenAddress(): string {
    if (this.options.advertisedAddress !== undefined) return this.options.advertisedAddress
    const bound = this.listener?.address ?? ''
    return isWildcard(bound) ? '' : bound
  }

  /** The server that answered at an address that is being dialled; undefined while none has. */
  serverAt(address: string): string | undefined {
    return this.dialler.serverAt(address)
  }

  /** Those of the addresses at which neither this server nor a linked one listens. */
  unlinked(addresses: readonly string[]): string[] {
    return addresses.filter((address) => {
      const server = this.dialler.serverAt(address)
      if (address === this.listenAddress || server === this.options.serverId) return false
      const isAt = ({ remote }: OpenLink) => leadsTo(address, remote) || remote.serverId === server
      return ![...this.open.values()].some(isAt)
    })
  }

  /** Begins to listen (when so configured) and to dial. @throws AddressInUseError */
  async start(): Promise<void> {
    const { listen, keyPair, logger, serverId } = this.options
    const how = (way: Transport) => ({
      keyPair,
      handshakeTimeoutMs: way.handshakeTimeoutMs,
      onChannel: (channel: Channel) => this.greet(channel, way, channel.remoteAddress, () => undefined),
    })
    for (const way of this.ways.relays) {
      await way.network.listen({ ...how(way), host: serverId, port: 0 })
      await way.relay.start()
    }
    if (listen === undefined) return
    const { first } = this.ways
    this.listener = await first.network.listen({ ...how(first), ...listen })
    const { advertisedAddress: address, checksAdvertised, environment } = this.options
    if (address === undefined || !checksAdvertised) return
    const { scheduler } = environment
    const { signal } = this.stopping
    checkAdvertised({ address, scheduler, logger, signal, dial: (each) => this.dial(each) })
  }

  /** Addresses to stay linked to. Replaces the former set; links that are open stay open. */
  setTargets(addresses: readonly string[]): void {
    if (!this.stopping.signal.aborted) this.dialler.setTargets(addresses)
  }

  /**
   * For operators and chaos scripts: closes and refuses links with these servers until called again without
   * them. An empty set heals; targets that were held back are dialled at once.
   */
  setCut(serverIds: ReadonlySet<string>): void {
    this.admission.cut = new Set(serverIds)
    for (const serverId of serverIds) this.open.get(serverId)?.close('cut by an operator')
    this.dialler.retryNow()
  }

  /**
   * Closes and refuses all links for `forMs`, so that peers link with the other process that has this server's name.
   */
  giveWay(forMs: number): void {
    const { environment, owner, serverId } = this.options
    this.admission.hasGivenWay = true
    for (const link of [...this.open.values()]) link.close('another process has this name')
    this.events.push(() =>
      owner.refused(serverId, 'name-in-use', 'another process has the name of this server', 'remote'),
    )
    armLimit(environment.scheduler, { timeoutMs: forMs, signal: this.stopping.signal }, (why) => {
      if (why === 'aborted') return
      this.admission.hasGivenWay = false
      this.dialler.retryNow()
    })
  }

  /** Closes and refuses all links from now on. The server keeps dialling, so that its peers can keep reporting it. */
  stayOut(): void {
    this.admission.staysOut = true
    for (const link of [...this.open.values()]) link.close('another process has this name')
  }

  /** Closes the links that were admitted for want of knowledge. See `Admission.laterObjection`. */
  review(): void {
    for (const link of [...this.open.values()]) {
      const objection = this.admission.laterObjection(link)
      if (objection !== undefined) link.close(objection)
    }
  }

  /** For a server that is about to stop: its open links send without waiting for their peers to catch up. */
  stopPacing(): void {
    for (const link of this.open.values()) link.stopPacing()
  }

  /** Stops listening and dialling, sends what is queued if it can, closes all links. Idempotent. */
  async stop(): Promise<void> {
    if (this.stopping.signal.aborted) return
    this.stopping.abort()
    this.admission.stopping = true
    this.dialler.stop()
    for (const greeting of [...this.greetings]) greeting.abandon('stopping', 'the server is stopping')
    const ends = [...this.open.values()].map((link) => {
      link.close('stopping')
      return link.ended()
    })
    const allEnded = new AbortController()
    const end = () => allEnded.abort()
    Promise.all(ends).then(end, end)
    const { scheduler } = this.options.environment
    await Promise.all([this.listener?.close(), pause(scheduler, CLOSE_LINKS_MS, allEnded.signal)])
    await Promise.all(this.ways.relays.map(({ relay }) => relay.stop()))
    await this.options.unnamed?.recorded
  }

  private connect(address: string, timeoutMs?: number): Promise<Channel> {
    const { handshakeTimeoutMs, network } = this.ways.to(address)
    return network.dial({
      address,
      keyPair: this.options.keyPair,
      handshakeTimeoutMs: timeoutMs ?? handshakeTimeoutMs,
      signal: this.stopping.signal,
    })
  }

  /** Dials once, whether or not the address is a target. */
  async dial(address: string, handshakeTimeoutMs?: number): Promise<DialOutcome> {
    const { logger } = this.options
    let channel: Channel
    try {
      channel = await this.connect(address, handshakeTimeoutMs)
    } catch (error) {
      const isLasting = error instanceof CertificateError
      logger[isLasting ? 'warn' : 'debug']({ address, error: (error as Error).message }, 'dial failed')
      if (isLasting)
        this.noteRefusal({
          serverId: '',
          dialled: address,
          by: 'local',
          reason: 'certificate',
          detail: error.message,
        })
      return { kind: 'failed', isLasting }
    }
    const outcome = await new Promise<DialOutcome>((resolve) =>
      this.greet(channel, this.ways.to(address), address, resolve),
    )
    this.processes.reached(channel)
    return outcome
  }

  private greet(
    channel: Channel,
    way: Transport,
    peer: string,
    report: (outcome: DialOutcome) => void,
  ): void {
    const { environment, secret, keyPair, trust } = this.options
    // The greeting may finish inside its own constructor, before `greeting` is assigned.
    const pending: { greeting?: Greeting; over: boolean } = { over: false }
    const claim = { initiatedHere: channel.initiator, way: way.place, instanceId: '' }
    const features = this.presentFeatures()
    this.sentFeatures.set(channel, features)
    const greeting = new Greeting({
      channel,
      secret,
      ownPublicKey: keyPair.publicKey,
      hello: {
        ...this.hello(this.options.replicaId()),
        features,
        rotationProofs: trust?.proofs(channel) ?? [],
      },
      scheduler: environment.scheduler,
      admit: (hello) => this.admission.admit(hello, channel, claim),
      join: async (request) => trust?.join(request, channel) ?? { refusal: 'unknown' },
      done: (outcome) => {
        pending.over = true
        if (pending.greeting !== undefined) this.greetings.delete(pending.greeting)
        this.admission.greetingOver(claim)
        if (outcome.kind === 'up') return this.install(channel, way, outcome, report)
        report(this.noteFailure(peer, channel.initiator, outcome))
        return undefined
      },
    })
    pending.greeting = greeting
    if (pending.over) return
    this.greetings.add(greeting)
    if (this.stopping.signal.aborted) greeting.abandon('stopping', 'the server is stopping')
    else this.limitGreetings()
  }

  private limitGreetings(): void {
    const incoming = [...this.greetings].filter((greeting) => greeting.incoming)
    if (incoming.length > MAX_GREETINGS) incoming[0]!.abandon('hello-timeout', 'too many servers at once')
  }

  private presentFeatures(): string[] {
    return [
      ...this.features,
      ...(this.options.passingFeatures?.() ?? []),
      ...(this.lineage?.features() ?? []),
    ]
  }

  private hello(replica: ReplicaId): Hello {
    return {
      minVersion: PROTOCOL_VERSION,
      maxVersion: PROTOCOL_VERSION,
      clusterId: this.options.clusterId,
      serverId: this.options.serverId,
      replicaId: replica,
      instanceId: this.instanceId,
      features: this.features,
      listenAddress: this.listenAddress,
    }
  }

  private noteFailure(
    peer: string,
    isDialled: boolean,
    outcome: Exclude<GreetingOutcome, { kind: 'up' }>,
  ): DialOutcome {
    const { logger, owner } = this.options
    if (outcome.kind === 'lost') {
      logger.debug({ peer, reason: outcome.reason }, 'connection lost during the hello')
      return { kind: 'failed' }
    }
    const { by, reason, detail, serverId } = outcome
    const fields = { peer, serverId, reason, detail, by }
    this.noteRefusal({ serverId, dialled: isDialled ? peer : '', by, reason, detail })
    if (by === 'remote' && reason === 'retired') this.admission.wasRetired = true
    if (by === 'remote' && detail === FROM_BEFORE_RESTORE) {
      this.admission.isFromBeforeRestore = true
      for (const link of [...this.open.values()]) link.close('the server was retired')
    }
    const isShutOut = by === 'remote' && detail === REFUSED_ITSELF && this.open.size === 0
    if (isExpected(reason) && !isShutOut) logger.debug(fields, 'link refused')
    else logger.warn(fields, 'link refused')
    this.events.push(() => owner.refused(serverId === '' ? peer : serverId, reason, detail, by))
    return { kind: 'refused', reason, serverId }
  }

  private noteRefusal(refusal: Parameters<RefusalLog['note']>[0]): void {
    const { by, detail, dialled, reason, serverId } = refusal
    if (!this.refusals.note(refusal) || reason === 'cut') return
    const peer = serverId || dialled || 'a server that dials it'
    const who = by === 'remote' ? `${peer} refuses this server` : `this server refuses ${peer}`
    this.options.alert?.(`${who} (${reason}): ${detail}`)
  }

  /** Opens the link after a successful hello exchange, with a final admission check. */
  private install(
    channel: Channel,
    { place }: Transport,
    { hello }: { readonly hello: Hello },
    report: (outcome: DialOutcome) => void,
  ): ChannelHandler {
    const claim = { initiatedHere: channel.initiator, way: place, instanceId: hello.instanceId }
    const refusal = this.admission.atOpening(hello, channel, claim)
    const link = new OpenLink({
      channel,
      way: place,
      remote: {
        serverId: hello.serverId,
        clusterId: hello.clusterId,
        replicaId: hello.replicaId,
        instanceId: hello.instanceId,
        features: new Set(hello.features),
        listenAddress: hello.listenAddress,
        publicKey: channel.remotePublicKey,
        remoteAddress: channel.remoteAddress,
      },
      environment: this.options.environment,
      turns: this.turns,
      joinsQueues: this.options.joinsQueues,
      silentLinkMs: this.options.silentLinkMs,
      unsteadyAfterMs: this.options.unsteadyAfterMs,
      compression: hello.features.includes(DEFLATE_FEATURE) ? this.compression : undefined,
      onDown: (down, reason) => this.onDown(down, reason),
    })
    if (refusal !== undefined) {
      report(this.refuseOpened(link, refusal))
      return link.channelHandler
    }
    this.open.get(hello.serverId)?.close('replaced by a newer link')
    this.open.set(hello.serverId, link)
    this.lineage?.linkUp(hello)
    this.options.unnamed?.linkUp(link.remote)
    this.processes.linkUp(link)
    this.successors.linked(hello.serverId)
    this.refusals.linked(hello.serverId, hello.listenAddress, channel.remoteAddress)
    this.options.logger.info({ serverId: hello.serverId, address: channel.remoteAddress }, 'link up')
    this.events.push(() => link.setHandler(this.options.owner.linkUp(link)))
    report({ kind: 'linked', serverId: hello.serverId })
    return link.channelHandler
  }

  private refuseOpened(link: OpenLink, refusal: Refusal): DialOutcome {
    link.close(refusal.reason)
    const { serverId, remoteAddress } = link.remote
    return this.noteFailure(remoteAddress, link.initiator, {
      kind: 'refused',
      by: 'local',
      serverId,
      ...refusal,
    })
  }

  private onDown(link: OpenLink, reason: LinkDownReason): void {
    const { serverId } = link.remote
    // A link that was refused as it opened was never announced to the owner.
    if (this.open.get(serverId) !== link) return
    this.open.delete(serverId)
    this.processes.linkDown(link, reason)
    const { logger, owner, environment } = this.options
    const fields = { serverId, reason: reason.reason, by: reason.by }
    if (reason.error === undefined) logger.info(fields, 'link down')
    else logger.warn(fields, 'link closed: the peer broke the protocol')
    this.events.push(() => owner.linkDown(link, reason))
    for (const { relay } of this.ways.relays) relay.linkLost?.()
    const livedMs = environment.clock.monotonicMs() - link.openedMs
    this.dialler.linkDown(link.remote, livedMs, link.way)
  }

  private need(serverId: string, address: string): DialNeed {
    const { cut, hasGivenWay } = this.admission
    const server = serverAtBackend(address) ?? serverId
    if (hasGivenWay || address === this.listenAddress || cut.has(server)) return 'none'
    const link =
      this.open.get(server) ?? [...this.open.values()].find(({ remote }) => leadsTo(address, remote))
    if (link === undefined) return 'link'
    return this.ways.to(address).place < link.way ? 'better-link' : 'none'
  }
}

/** Rejects an invalid hello at construction, instead of letting every peer refuse it. */
function requireValidHello(hello: Hello): void {
  try {
    decodeHello(encodeHello(hello))
  } catch (error) {
    throw new ConfigError(`this server cannot introduce itself: ${(error as Error).message}`, {
      cause: error,
    })
  }
}

/** Refusals that happen in a healthy mesh. */
function isExpected(reason: RefusalReason): boolean {
  return reason === 'duplicate-link' || reason === 'self' || reason === 'stopping' || reason === 'cut'
}

function isWildcard(address: string): boolean {
  return address.startsWith('ws://0.0.0.0:') || address.startsWith('ws://[::]:')
}
