import { encodeMessage } from '../../../base/codec/encode.js'
import {
  expectArray,
  expectBytes,
  expectString,
  expectTuple,
  expectUint,
} from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import { decodeTuple } from '../../../base/codec/safe-cbor.js'
import { MAX_PARTED_BYTES, type WireTuple } from '../../../base/codec/wire-value.js'
import { MAX_SERVER_ID_LENGTH } from '../../../base/model/identity.js'
import type { Membership } from './membership.js'
import type { Contact, Peer, PeerLink } from './peer.js'
import type { Signatures } from './signed-sums.js'

/** The links that a routed message may cross. Routes are loop-free at rest, but not while they change. */
export const MAX_HOPS = 32
/** The messages and bytes that leave for one server in one turn. Further ones are dropped, as any routed one may be. */
export const MAX_ROUTED_MESSAGES = 4_096
export const MAX_ROUTED_BYTES = 5 * 1024 * 1024
/** A larger envelope uses the bulk queue, so that a relay's control queue cannot overflow on behalf of others. */
export const MAX_CONTROL_BYTES = 32 * 1024
const SIGNATURE_BYTES = 64

/** The messages that move rights, undo operations or hold them. Their sender signs them, so that a relay cannot forge one. */
const SIGNED: ReadonlySet<unknown> = new Set([
  MessageType.borrow,
  MessageType.saveRequest,
  MessageType.saveAnswer,
  MessageType.hold,
  MessageType.holdAnswer,
  MessageType.storeRequest,
  MessageType.storeAnswer,
  MessageType.witnessAnswer,
])

export interface RouterPorts extends Pick<Signatures, 'sign' | 'verify'> {
  readonly serverId: string
  readonly peers: ReadonlyMap<string, Peer>
  readonly membership: Membership
  /** The hub that feeds this server, which is an edge's route to everybody. */
  feeder(): string | undefined
  /** Without a server's member cell, the signatures of its answers could not be checked. */
  hasMemberCell(server: string): boolean
  isSilent(server: string): boolean
  soon(task: () => void): void
  deliver(sender: Contact, tuple: WireTuple): void
  /** Reports a routed message that lacks its sender's signature. */
  forged(sender: string, relay: string): void
}

interface Envelope {
  readonly messages: Uint8Array[]
  bytes: number
}

/**
 * Carries requests and answers between servers that have no link to each other.
 *
 * The routes come from the heartbeats. A server's newest heartbeat arrives over a live path, so the neighbour that
 * delivered it first is the next hop, as in DSDV (Perkins and Bhagwat 1994). Delivery is unreliable and unordered, so
 * every user retries. The messages of one turn share an envelope, and thus arrive together or not at all.
 */
export class Router {
  /**
   * The messages of this turn, by destination. Beyond `MAX_ROUTED_MESSAGES` or `MAX_ROUTED_BYTES` for one, further
   * messages are dropped.
   */
  private readonly outbox = new Map<string, Envelope>()

  constructor(private readonly ports: RouterPorts) {}

  /** The linked server that is closer to `server`, which may be that server itself. */
  nextHop(server: string): Peer | undefined {
    const direct = this.ports.peers.get(server)
    if (direct && !this.ports.isSilent(server)) return direct
    return this.relayTo(server) ?? direct
  }

  /** A link to the server, direct or routed; undefined if there is no way to it. */
  linkTo(server: string): PeerLink | undefined {
    return this.routedLinkTo(server) ?? this.ports.peers.get(server)?.link
  }

  /** The way over other servers to one whose link is missing or silent; undefined if none is needed or known. */
  routedLinkTo(server: string): PeerLink | undefined {
    const hop = this.nextHop(server)
    return hop && hop.server !== server && this.ports.hasMemberCell(server)
      ? this.routedLink(server)
      : undefined
  }

  /**
   * Whether a world's deltas may have a path to another of its hosts. Unlike messages they pass only through hosts, so
   * they need a link to that server, or to a host that leads further. With tiers the links of a peer are not known,
   * and any linked host is assumed to lead further.
   */
  hasPathOfHosts(server: string, isHost: (server: string) => boolean): boolean {
    const { isSilent, peers, serverId } = this.ports
    const isLinked = (other: string) => other === serverId || (peers.has(other) && !isSilent(other))
    const leadsFurther = ({ linked, stance }: Peer) =>
      stance.tier !== 'flat' || [...linked].some((other) => !isLinked(other) && isHost(other))
    if (isLinked(server)) return true
    return [...peers.values()].some(
      (peer) => isLinked(peer.server) && isHost(peer.server) && leadsFurther(peer),
    )
  }

  /** Delivers an envelope, or passes it on. @throws FrameError if the envelope itself is malformed */
  receive(peer: Peer, tuple: WireTuple): void {
    const fields = expectTuple(tuple, 6, 'routed')
    const to = expectString(fields[1], MAX_SERVER_ID_LENGTH, 'routed.to')
    const from = expectString(fields[2], MAX_SERVER_ID_LENGTH, 'routed.from')
    const hopsLeft = expectUint(fields[3], 'routed.hops_left', MAX_HOPS)
    const messages = expectArray(fields[4], MAX_ROUTED_MESSAGES, 'routed.messages').map((message) =>
      expectBytes(message, MAX_ROUTED_BYTES, 'routed.message'),
    )
    const signature = expectBytes(fields[5], SIGNATURE_BYTES, 'routed.signature')
    if (peer.isObserver && from !== peer.server) return
    if (to !== this.ports.serverId) {
      if (hopsLeft > 0) this.pass(to, [MessageType.routed, to, from, hopsLeft - 1, messages, signature], peer)
      return
    }
    const tuples = messages.map(decodeTuple)
    const needsSignature = tuples.some(([type]) => SIGNED.has(type))
    if (needsSignature && !this.ports.verify(signedBytes(to, from, messages), from, signature)) {
      this.ports.forged(from, peer.server)
      return
    }
    const sender = { server: from, link: this.routedLink(from) }
    for (const each of tuples) this.ports.deliver(sender, each)
  }

  private relayTo(server: string): Peer | undefined {
    const { feeder, membership, peers, serverId } = this.ports
    if (server === serverId || !membership.isHeard(server)) return undefined
    const usable = (peer: Peer | undefined) =>
      peer && !peer.isObserver && peer.server !== server && !this.ports.isSilent(peer.server)
        ? peer
        : undefined
    const heardVia = usable(peers.get(membership.viaOf(server) ?? ''))
    if (heardVia?.linked.has(server)) return heardVia
    for (const peer of peers.values()) if (peer.linked.has(server) && usable(peer)) return peer
    return usable(peers.get(feeder() ?? '')) ?? heardVia
  }

  private routedLink(server: string): PeerLink {
    return {
      sendControl: (message) => void this.post(server, message),
      sendBulk: (message) => this.post(server, message),
    }
  }

  private post(server: string, message: Uint8Array): boolean {
    if (this.outbox.size === 0) this.ports.soon(() => this.flush())
    const envelope = this.outbox.get(server) ?? { messages: [], bytes: 0 }
    this.outbox.set(server, envelope)
    envelope.bytes += message.length
    if (envelope.bytes > MAX_ROUTED_BYTES || envelope.messages.length >= MAX_ROUTED_MESSAGES) return false
    envelope.messages.push(message)
    return true
  }

  private flush(): void {
    const { serverId: from, sign } = this.ports
    for (const [to, { messages }] of this.outbox) {
      const needsSignature = messages.some((message) => SIGNED.has(typeOf(message)))
      const signature = needsSignature ? sign(signedBytes(to, from, messages)) : new Uint8Array(0)
      this.pass(to, [MessageType.routed, to, from, MAX_HOPS, messages, signature], undefined)
    }
    this.outbox.clear()
  }

  private pass(to: string, envelope: WireTuple, source: Peer | undefined): void {
    const hop = this.nextHop(to)
    if (!hop || hop === source) return
    const bytes = encodeMessage(envelope, MAX_PARTED_BYTES)
    if (bytes.length > MAX_CONTROL_BYTES) hop.link.sendBulk(bytes)
    else hop.link.sendControl(bytes)
  }
}

function signedBytes(to: string, from: string, messages: Uint8Array[]): Uint8Array {
  return encodeMessage(['silo-mesh routed', to, from, messages], MAX_PARTED_BYTES)
}

/** Reads the type of a message that this server has encoded, a short tuple that begins with a number below 256. */
function typeOf(message: Uint8Array): number | undefined {
  const ONE_BYTE_FOLLOWS = 24
  return message[1] === ONE_BYTE_FOLLOWS ? message[2] : message[1]
}
