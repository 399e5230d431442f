import type { WireTuple } from '../../base/codec/wire-value.js'
import type { FrameError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'

/** What the other side said in its hello, proven to come from a holder of the mesh secret. */
export interface RemoteFacts {
  readonly serverId: string
  readonly clusterId: string
  /** Its replica when the link opened. A replica can change while a link lives; gossip reports the later ones. */
  readonly replicaId: ReplicaId
  /**
   * Random per start of the process, hex. A restarted server has a new one, and a second process of the same name has
   * its own.
   */
  readonly instanceId: string
  /** The features that the peer listed. Unknown ones are kept and have no effect. */
  readonly features: ReadonlySet<string>
  /** `ws://host:port` where others may dial it; '' when it only dials. */
  readonly listenAddress: string
  /** 32 bytes, proven in the channel's handshake. */
  readonly publicKey: Uint8Array
  /** Address of the socket's other end, for people and logs. */
  readonly remoteAddress: string
}

/** One message as it came: decoded only when somebody asks, and its bytes can be stored unchanged. */
export interface InboundMessage {
  /** First element of the tuple. */
  readonly type: number
  /** The encoded tuple. A view into the frame: copy it to keep it for long. */
  readonly bytes: Uint8Array
  /** The whole tuple, type included. @throws FrameError when malformed: let it through, the link closes. */
  decode(): WireTuple
}

/** What the owner of a link does with what arrives. Called on the node's own turn, in slices. */
export interface LinkHandler {
  /**
   * Returns false for a type it does not know (counted, ignored). A FrameError thrown here closes the link;
   * any other error closes the link and goes on up, since it is a defect of this program.
   */
  message(message: InboundMessage): boolean
  /** The bulk queue has space again after `sendBulk` returned false. */
  bulkDrained(): void
}

/** Counted since the link opened. Bytes are those on the channel, after compression. */
export interface LinkCounters {
  bytesIn: number
  bytesOut: number
  framesIn: number
  framesOut: number
  messagesIn: number
  messagesOut: number
  unknownMessagesIn: number
  /** Times that the channel was paused because the peer sent faster than it may or than we could take. */
  pauses: number
}

/** The link's own messages, below `FIRST_PROTOCOL_MESSAGE_TYPE`. */
export const PING = 0
export const PONG = 1
export const BYE = 2

/** An open link. Messages of one queue arrive in the order sent; control overtakes bulk, and Raft, positions and pongs overtake both. */
export interface Link {
  readonly remote: RemoteFacts
  /** True when this side dialled. */
  readonly initiator: boolean
  readonly counters: Readonly<LinkCounters>
  /** Bytes accepted by `sendBulk` that the channel has not taken yet. */
  readonly bulkBufferedBytes: number
  /** The size of the largest buffered bulk message. */
  readonly largestBulkBytes: number
  readonly closed: boolean
  /** Monotonic milliseconds when the last bytes arrived. */
  readonly lastHeardMs: number
  /** Monotonic milliseconds since when the peer has not been silent for `unsteadyAfterMs`. */
  readonly steadySinceMs: number
  /**
   * Queues an encoded message ahead of all bulk. It leaves within this turn when the channel has space. A peer that
   * does not take them until `MAX_CONTROL_QUEUE_BYTES` are waiting loses the link. No effect when closed.
   * @throws InvalidArgumentError above `MAX_MESSAGE_BYTES`.
   */
  sendControl(message: Uint8Array): void
  /**
   * Queues an encoded message behind other bulk. Above `MAX_MESSAGE_BYTES` it leaves in parts, and control messages
   * pass between them. False: NOT queued because `MAX_BULK_QUEUE_BYTES` are waiting (or the link is closed); `bulkDrained`
   * is called when it is time to try again. @throws InvalidArgumentError above `MAX_PARTED_BYTES`.
   */
  sendBulk(message: Uint8Array): boolean
  /** As `sendBulk`, for bytes that shrink too little to be worth the time that their compression takes. */
  sendDense(message: Uint8Array): boolean
  /** As `sendBulk`, for one of many messages that should leave in one frame, even if other links send them too. */
  sendGathered(message: Uint8Array): boolean
  /** Pings the peer: resolves true when it answers in time. Never rejects. */
  probe(timeoutMs: number): Promise<boolean>
  /** Sends the peer what is queued and the reason, if it can within a moment, and closes. Idempotent. */
  close(reason: string): void
}

/** Why a link is no longer there, for `linkDown` and logs. */
export interface LinkDownReason {
  readonly reason: string
  /** Which side closed; 'transport' when the channel broke. */
  readonly by: 'local' | 'remote' | 'transport'
  /** Present when the peer broke the protocol. */
  readonly error?: FrameError
}

/** The reason with which the overlay closes a healthy link. It says nothing against the peer. */
export const NOT_NEEDED = 'no longer needed'

/** The limit of a link's control queue; see `Link`. */
export const MAX_CONTROL_QUEUE_BYTES = 4 * 1024 * 1024
export const MAX_CONTROL_QUEUE_MESSAGES = 32_768
/** One message of up to `MAX_PARTED_BYTES` may exceed it, when at most half of this was waiting before. */
export const MAX_BULK_QUEUE_BYTES = 1024 * 1024
