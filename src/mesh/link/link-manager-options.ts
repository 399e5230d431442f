import type { RefusalReason } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { CrashLoss } from '../../base/ports/backend.js'
import type { Channel, Environment, KeyPair, Network } from '../../base/ports/environment.js'
import type { JoinAnswer, JoinRequest } from '../trust/core/join-messages.js'
import type { OfGeneration } from '../trust/core/secrets.js'
import type { Hello, Refusal } from './hello.js'
import type { LineageFacts } from './lineage.js'
import type { Link, LinkDownReason, LinkHandler } from './link.js'

export interface LinkManagerOptions {
  readonly environment: Environment
  readonly logger: Logger
  /** Is told once of each refusal that lasts until an operator acts. The logger hears of every attempt. */
  readonly alert?: ((message: string) => void) | undefined
  readonly keyPair: KeyPair
  /** The mesh secret, `MIN_SECRET_BYTES` or more. */
  readonly secret: Uint8Array
  readonly clusterId: string
  readonly serverId: string
  /** Asked at every hello, since a replica can change while the node runs. */
  readonly replicaId: () => ReplicaId
  /** Where to listen. Without it this server only dials. Port 0 picks a free port. */
  readonly listen?: { readonly host: string; readonly port: number }
  /** Sent to peers instead of the bound address (NAT, containers, 0.0.0.0). */
  readonly advertisedAddress?: string
  /** Dial the advertised address after the start, and log it when it does not lead here. Default false. */
  readonly checksAdvertised?: boolean
  /** Further feature names for the hello; the link adds its own. */
  readonly features?: readonly string[]
  /** Those that hold only at times. */
  readonly passingFeatures?: () => readonly string[]
  /** See `OpenLinkOptions`. */
  readonly silentLinkMs?: number
  /** See `unsteadyAfterMs`. Without it, this server witnesses the end of no process. */
  readonly unsteadyAfterMs?: number
  /** See `Outbound`. */
  readonly joinsQueues?: boolean
  /** Compress large frames when the peer can too. Default true. */
  readonly compression?: boolean
  /** Default `MAX_LINKS`. */
  readonly maxLinks?: number
  /**
   * Says why the mesh has no link left for this server, if that is so. The server then refuses those that dial it for the
   * same reason, or they would form a mesh of their own with it.
   */
  readonly crowdedOut?: () => string | undefined
  /** The public key to which a server id belongs, as far as known; another key under that id is refused. */
  readonly nameOwner?: (serverId: string, isGuest: boolean) => Uint8Array | undefined
  /** Brings `nameOwner` up to date before a name is refused. Resolves to false if that takes over `PROBE_TIMEOUT_MS`. */
  readonly refreshNames?: () => Promise<boolean>
  /** Whether `nameOwner` is known to lag, so that a refusal of a name would mislead. The peer then simply dials again. */
  readonly areNamesStale?: () => boolean
  /** The member that has refused this server's name, if any. This server then links only with those that can check the name too. */
  readonly refusedBy?: () => string | undefined
  /** Whether the mesh has accepted this process under its name, so that any other process of that name is the second. */
  readonly holdsName?: () => boolean
  /** Whether the server of that name is known to have a data directory. */
  readonly hasDisk?: (serverId: string) => boolean
  /** Whether the replica is the one that the mesh has on record for its server. */
  readonly isCurrent?: (replica: ReplicaId) => boolean
  /** Whether the server that writes as this replica was retired, as far as known. */
  readonly isRetired?: (replica: ReplicaId) => boolean
  /** Without it, restores of the whole mesh play no part in the admission. */
  readonly lineage?: LineageFacts
  /** Set if the data directory has yet to learn the name of its mesh. */
  readonly unnamed?: MeshProof | undefined
  /**
   * Additional transports besides the environment's network, in order of preference. The order must be the same on
   * all servers.
   */
  readonly relays?: readonly Relay[]
  /** Default: the mesh secret is enough, and no token is known. */
  readonly trust?: LinkTrust
  readonly owner: LinkOwner
}

/** Keeps strangers away until a link has shown that `clusterId` is the mesh of this server's data. */
interface MeshProof {
  refusal(hello: Hello, publicKey: Uint8Array): Refusal | undefined
  linkUp(remote: Link['remote']): void
  /** Settles when what a link has shown is on disk. */
  readonly recorded: Promise<void>
}

/** Rotated secrets and tokens, as the hello exchange needs them. */
export interface LinkTrust {
  /** For this server's hello on that channel. */
  proofs(channel: Channel): readonly OfGeneration[]
  admits(hello: Hello, channel: Channel): boolean
  /** Must not reject. */
  join(request: JoinRequest, channel: Channel): Promise<JoinAnswer>
}

/** The state of a server's connection to a backend or to the swarm. */
export interface RelayStatus {
  /** Type of the backend, such as 'redis'; or 'swarm'. */
  readonly name: string
  /** Whether this server has a session with it. */
  readonly connected: boolean
  /** Why there is no session. Undefined while there is one. */
  readonly problem: string | undefined
  /** Further details, for a backend. */
  readonly store?: StoreStatus
}

/** A store that servers share. */
export interface StoreStatus {
  /** How long the store has been connected or unreachable, in milliseconds. */
  readonly forMs: number
  /** The identity of the store's current run. Undefined while it is unreachable, or if it reports none. */
  readonly identity: string | undefined
  /** Which acknowledged writes the store would lose in a crash. Undefined if that is unknown. */
  readonly losesOnCrash: CrashLoss | undefined
  /** The strong keys in the backend, as this server knows them; undefined when they are elsewhere. */
  readonly strongKeys: StoredKeysStatus | undefined
}

/** Strong keys in a backend. */
export interface StoredKeysStatus {
  /** The revision of the last change that this server has seen. */
  readonly revision: number
  /** Increases whenever the backend may have lost strong keys. */
  readonly epoch: number
  /**
   * Whether strong operations can proceed. They wait while the backend is unreachable, and until servers have
   * restored what it lost.
   */
  readonly open: boolean
}

/** Carries links to addresses of one scheme: a backend that servers share, or the swarm. */
export interface Relay {
  /** How its addresses begin, such as `backend://`. */
  readonly scheme: string
  readonly network: Network
  /** Default `HANDSHAKE_TIMEOUT_MS`. */
  readonly handshakeTimeoutMs?: number
  readonly status: RelayStatus
  /** @throws SiloMeshError when it cannot be used until an operator changes something */
  start(): Promise<void>
  /** Called when a link is lost on any transport, since its server may have moved. */
  linkLost?(): void
  /** Called after the links have closed. Their last messages are still sent. */
  stop(): Promise<void>
}

/**
 * The user of the links. Its methods are called in order, each on a job of its own, never from within its own calls.
 */
export interface LinkOwner {
  /**
   * A link to `link.remote.serverId` is open; there is never a second one to the same server at the same
   * time. Returns the handler for its messages; none is delivered before this returns.
   */
  linkUp(link: Link): LinkHandler
  /** Exactly once for each `linkUp`. Nothing is delivered from that link afterwards. */
  linkDown(link: Link, reason: LinkDownReason): void
  /**
   * A link did not come about: `by` says which side refused. `peer` is the dialled address, or the server id (when
   * proven) or address of the one who dialled.
   */
  refused(peer: string, reason: RefusalReason, detail: string, by: 'local' | 'remote'): void
}

/** Most links at once, whatever the overlay asks for. */
export const MAX_LINKS = 256
/** Most addresses to keep dialling. */
export const MAX_TARGETS = 1024
/** First wait before dialling again, doubled each time up to the maximum; the real wait is 50 to 100 % of it. */
export const RECONNECT_MIN_MS = 200
export const RECONNECT_MAX_MS = 10_000
/** Wait after a refusal that only an operator can change: wrong secret, other cluster, other version. */
export const REFUSED_RETRY_MS = 30_000
/**
 * While a link uses a less preferred transport, a failed upgrade is retried after this delay, which doubles up to
 * the maximum.
 */
export const UPGRADE_MIN_MS = 30_000
export const UPGRADE_MAX_MS = 600_000
/** A link that lived this long makes the next reconnect start from the minimum again. */
export const STABLE_LINK_MS = 5_000
/** Time for the channel's handshake, and again for the hello above it. */
export const HANDSHAKE_TIMEOUT_MS = 5_000
export const HELLO_TIMEOUT_MS = 5_000
/** How long an old link may take to prove that it is alive when a newcomer claims its server's name. */
export const PROBE_TIMEOUT_MS = 1_500
/** Shorter mesh secrets could be guessed. */
export const MIN_SECRET_BYTES = 16
