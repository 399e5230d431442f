import type { Logger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import type { StrongKeys } from '../../consensus/group/strong-keys.js'
import type { Configuration } from '../../consensus/raft/configuration.js'
import type { MemberDirectory } from '../membership/members.js'
import type { MeshView } from '../membership/mesh-view.js'
import type { Welcome } from './core/join-messages.js'
import type { KeyRing } from './key-ring.js'
import type { SecretExchange } from './secret-exchange.js'
import type { TrustStore } from './trust-store.js'

/** What invites, rotations and bindings need of a node. */
export interface TrustParts {
  readonly environment: Pick<Environment, 'clock' | 'random' | 'scheduler'>
  readonly logger: Logger
  readonly serverId: string
  readonly publicKey: Uint8Array
  /** What a server that joins inherits. */
  readonly settings: Welcome['settings']
  readonly store: StrongKeys
  readonly entries: TrustStore
  readonly ring: KeyRing
  readonly exchange: SecretExchange
  readonly directory: MemberDirectory
  readonly view: MeshView
  /** Of the strong group, as this server's log has it. */
  readonly configuration: () => Pick<Configuration, 'learners' | 'voters'>
  /** The time on which the linked servers agree, in milliseconds since the Unix epoch. */
  readonly nowMs: () => number
}
