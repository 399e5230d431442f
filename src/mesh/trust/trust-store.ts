import { FrameError } from '../../base/model/errors.js'
import type { StrongKeys } from '../../consensus/group/strong-keys.js'
import type { Comparison } from '../../consensus/kv/commands.js'
import { BINDING_PREFIX, INVITE_PREFIX, ROTATION_KEY } from '../../consensus/kv/group-keys.js'
import type { KeyValue } from '../../consensus/kv/key-value-store.js'
import { unchanged } from '../../consensus/registry/values.js'
import {
  type Binding,
  decodeBinding,
  decodeInvite,
  decodeRotation,
  type InviteEntry,
  isBindingOfVoter,
  type Rotation,
  type ServerRole,
} from './core/entries.js'

/** Bindings, the rotation and invites, as this server's copy of the strong keys has them. */
export class TrustStore {
  /**
   * A cache keyed by the stored value, so that an unchanged entry yields the same object and is not decoded for every
   * message. An entry goes with its stored value.
   */
  private readonly decoded = new WeakMap<Uint8Array, unknown>()

  constructor(private readonly store: () => Pick<StrongKeys, 'get' | 'list'>) {}

  binding(server: string): Binding | undefined {
    return this.read(this.store().get(BINDING_PREFIX + server), decodeBinding)
  }

  /** Undefined without a binding. Most servers are voters, whose bindings are neither decoded nor cached for this. */
  role(server: string): ServerRole | undefined {
    const stored = this.store().get(BINDING_PREFIX + server)
    return stored && isBindingOfVoter(stored.value) ? 'voter' : this.read(stored, decodeBinding)?.role
  }

  rotation(): Rotation | undefined {
    return this.read(this.store().get(ROTATION_KEY), decodeRotation)
  }

  /** By id. */
  invites(): Map<string, InviteEntry> {
    const invites = new Map<string, InviteEntry>()
    for (const stored of this.store().list(INVITE_PREFIX)) {
      const invite = this.read(stored, decodeInvite)
      if (invite) invites.set(stored.key.slice(INVITE_PREFIX.length), invite)
    }
    return invites
  }

  /** A comparison that succeeds only while the key keeps its current revision. */
  unchanged(key: string): Comparison {
    return unchanged(this.store(), key)
  }

  /** An entry that cannot be read grants nothing. */
  private read<Entry>(stored: KeyValue | undefined, decode: (value: Uint8Array) => Entry): Entry | undefined {
    if (!stored) return undefined
    try {
      if (!this.decoded.has(stored.value)) this.decoded.set(stored.value, decode(stored.value))
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
    }
    return this.decoded.get(stored.value) as Entry | undefined
  }
}
