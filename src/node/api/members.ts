import { checkServerId } from '../../base/model/checks.js'
import { ConflictError, InvalidArgumentError, TrustChangeRefusedError } from '../../base/model/errors.js'
import { serverOfReplica } from '../../base/model/identity.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { StrongOptions } from '../../consensus/group/strong-keys.js'
import type { Receipt } from '../../items/storage/receipt.js'
import { releasedNameKey } from '../../mesh/membership/mesh-view.js'
import { MAX_RETIRED_AT_ONCE, retire } from '../../mesh/membership/retire.js'
import { keepsMajority } from '../../mesh/trust/core/rules.js'
import { remove } from '../../mesh/trust/rotation.js'
import type { NodeCore } from '../node-core.js'
import { type MemberStatus, membersOf } from '../status/member-status.js'
import { requireRotatable } from './keys.js'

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
   * Declares that every other process with this server's name is gone for good. Such a process ran on another copy
   * of the data directory, and `status().writtenElsewhere` lists its replicas. This server then reclaims that
   * process's writes and remaining rights, and the call resolves once that is durable. If the other process does
   * come back, both may spend the same items. It also frees the former rights of a server whose first load was interrupted,
   * and whose mesh is gone. That lasts only if the server runs without `peers`.
   * @throws ConflictError while such a process is alive; JournalFailedError, DiskFullError
   */
  async takeOver(): Promise<void> {
    const { durableState, joining, view, writerIdentity } = this.#core
    const wasStranded = view.formerWrites.refreshStranded()
    await writerIdentity.reclaim()
    if (!wasStranded) return
    // Only the admission in the member cell tells the next start that the server is no longer stranded.
    joining.advance()
    if (!durableState.committer.numberingHeld)
      await durableState.groupOf(durableState.partitions.shared).durable.wait()
  }

  /**
   * Retires servers that are gone for good. The remaining servers reclaim what they have received from them,
   * including rights and open withdrawals. The call resolves once the retired servers are fenced. The reclaim then
   * completes in the background, after every remaining member has reported what it holds of them;
   * `status().retiring` lists the members that have yet to report.
   *
   * A retired server that comes back starts as a new server, and its unreplicated writes are listed in a file in its
   * data directory. Retiring a server again changes nothing.
   * @throws RetirementRefusedError for a server that is running, is unknown, or is this one; TrustChangeRefusedError
   * for half of the voters or more; NoQuorumError, OutcomeUnknownError
   */
  async retire(servers: readonly string[], options: StrongOptions = {}): Promise<void> {
    requireKnownOptions('members.retire', options, { timeoutMs: true, signal: true })
    const names = checkNames(servers)
    this.#core.requireWritable()
    await retire(this.#core.trust.parts, names, options, () => requireMajority(this.#core, names))
  }

  /**
   * Removes servers that are not trusted any more, whether they run or not. One strong write retires them, unbinds their
   * keys, deletes all invites and rotates the mesh secret. Each member closes its links to them when it applies that write.
   * They can return only with a new token.
   * @throws TrustChangeRefusedError for this server, for half of the voters or more, and in a mesh with a backend. Voters whose
   *   keys are not known here count as removed;
   *   RetirementRefusedError for an unknown name; NoQuorumError, OutcomeUnknownError
   */
  async remove(servers: readonly string[], options: StrongOptions = {}): Promise<void> {
    requireKnownOptions('members.remove', options, { timeoutMs: true, signal: true })
    const names = checkNames(servers)
    const { config, trust } = this.#core
    this.#core.requireWritable()
    requireRotatable(this.#core)
    if (names.includes(config.serverId))
      throw new TrustChangeRefusedError(
        'a server does not remove itself: ask another one, or run `silo-mesh leave`',
      )
    await remove(trust.parts, names, options, () => requireMajority(this.#core, names))
  }

  /**
   * Releases the name of a server that has lost its key, so that it may come back with a new one. Call it while that server
   * runs on its data directory, and is refused here. One that has lost the directory too must be retired instead, unless the
   * mesh has no Raft majority without it.
   * @throws NotFoundError; ConflictError while that server is alive, or if it must be retired
   */
  releaseName(serverId: string): Receipt {
    const key = this.#core.view.keysToRelease(checkServerId(serverId))
    requireNoRetirement(this.#core, serverId)
    return this.#core.state.set(releasedNameKey(serverId), key, undefined)
  }
}

function checkNames(servers: readonly string[]): string[] {
  if (!Array.isArray(servers) || servers.length === 0 || servers.length > MAX_RETIRED_AT_ONCE)
    throw new InvalidArgumentError(`servers: a list of 1 to ${MAX_RETIRED_AT_ONCE} names`)
  return [...new Set(servers.map(checkServerId))]
}

/**
 * An empty server under a released name claims its predecessor's rights, which an heir may get too. An operator therefore has that
 * way only where nobody can retire the predecessor. @throws ConflictError
 */
function requireNoRetirement(core: NodeCore, name: string): void {
  const { freshness, links, strong, view } = core
  if (!view.hasDisk(name) || links.successors.hasLostOnlyKey(name)) return
  // A server that knows no voter may still reach the strong keys, in a backend or through a hub.
  const canRetire = strong.voters.length > 0 ? hasMajorityWithout(core, [name]) : freshness.isCurrent
  if (canRetire)
    throw new ConflictError(
      `nothing shows that ${name} still has its data directory, so its name stays bound. If the directory is lost, make sure that its process has ended, and run \`silo-mesh members retire ${name}\`. If only its key is lost, start it, and repeat this on a server that refuses it`,
    )
}

function hasMajorityWithout({ strong: { voters }, view }: NodeCore, names: readonly string[]): boolean {
  const removed = voters.filter((voter) => names.includes(serverOfReplica(voter)) || view.isFormer(voter))
  return keepsMajority(voters, removed)
}

/** @throws TrustChangeRefusedError */
function requireMajority(core: NodeCore, names: readonly string[]): void {
  const { voters } = core.strong
  if (voters.length > 0 && !hasMajorityWithout(core, names))
    throw new TrustChangeRefusedError(
      `the voters are ${voters.map(serverOfReplica).join(', ')}, and no majority of them would remain. Name fewer at once, or add servers first`,
    )
}
