import { checkServerId } from '../../base/model/checks.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { Receipt } from '../../items/storage/receipt.js'
import { releasedNameKey } from '../../mesh/membership/mesh-view.js'
import { retire } from '../../mesh/membership/retire.js'
import type { StrongOptions } from '../../structure/group/strong-store.js'
import { membersOf } from '../describe-core.js'
import type { NodeCore } from '../node-core.js'
import type { MemberStatus } from '../status.js'

/** One strong write fences them all. */
const MAX_RETIRED_AT_ONCE = 32

/** `node.members`: the servers of the mesh. */
export class Members {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /** All servers of the mesh that this one knows of, itself included. */
  list(): MemberStatus[] {
    return membersOf(this.#core)
  }

  /**
   * Says that every other process with the name of this server is gone for good. Such a process ran on a copy of its data
   * directory, or on the original. This server then takes over what that process wrote, and the rights that it left:
   * `status().writtenElsewhere` names it. Resolves when that is durable. If it is not true, both may spend the same items.
   * @throws ConflictError while such a process is alive; JournalFailedError, DiskFullError
   */
  async takeOver(): Promise<void> {
    await this.#core.writerIdentity.takeOver()
  }

  /**
   * Retires servers that are gone for good: the others take over what they know of them, with rights and open withdrawals.
   * Resolves when no server takes anything from them any more. The rest goes by itself, once every member that is left has
   * reported what it has of them; `status().retiring` names who is missing. If one of them comes back, it begins as a new
   * server. What it had not sent is then in a file of its data directory. A second call for the same server changes nothing.
   * @throws RetirementRefusedError for a server that runs, is not known, or is this one; NoQuorumError, OutcomeUnknownError
   */
  async retire(servers: readonly string[], options: StrongOptions = {}): Promise<void> {
    requireKnownOptions('members.retire', options, { timeoutMs: true, signal: true })
    if (!Array.isArray(servers) || servers.length === 0 || servers.length > MAX_RETIRED_AT_ONCE)
      throw new InvalidArgumentError(`servers: a list of 1 to ${MAX_RETIRED_AT_ONCE} names`)
    const core = this.#core
    core.requireWritable()
    const { environment, serverId, store } = core.registry.parts
    const names = [...new Set(servers.map(checkServerId))]
    await retire({ store, environment, serverId, view: core.view }, names, options)
  }

  /**
   * Releases the name of a server that lost its disk, and with it the key that owned the name. The server may then come
   * back with a new key. @throws NotFoundError; ConflictError while that server is alive
   */
  releaseName(serverId: string): Receipt {
    const key = this.#core.view.keyToRelease(checkServerId(serverId))
    return this.#core.state.set(releasedNameKey(serverId), key, undefined)
  }
}
