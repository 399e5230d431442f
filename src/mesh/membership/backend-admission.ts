import { isReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { CellPosition } from '../../base/ports/backend.js'
import type { Clock } from '../../base/ports/environment.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import { backendAddress } from '../link/backend-address.js'
import type { DialOutcome } from '../link/dialler.js'
import type { LinkManager } from '../link/link-manager.js'
import type { MemberDirectory } from './members.js'

/** A running server answers a dial through its backend within this time. */
const ANSWER_MS = 3_000
const ASK_AGAIN_MS = 10_000
/** As many as a mesh on a backend may have. */
const MAX_MEMBERS_ASKED = 256

export interface BackendAdmissionPorts {
  readonly serverId: string
  readonly publicKey: Uint8Array
  readonly clock: Clock
  readonly directory: MemberDirectory
  readonly links: () => Pick<LinkManager, 'dial' | 'links' | 'staysOut'>
  readonly isCopy: () => boolean
  /** The server whose refusal of this one's name stands, if any. */
  readonly refusedBy: () => string | undefined
  /** No other process has the name any more. */
  readonly onFree: () => void
}

/**
 * Extends the admission of links to a backend, which would itself accept any process (invariant I7). A second process of one name
 * must not write there, because the first would find a later incarnation of itself, and give up its rights. A process that could
 * be such a namesake therefore begins as a *guest*: it only reads, has a mailbox of its own, and dials the name's holder.
 */
export class BackendAdmission {
  private askAgainAtMs = Number.NEGATIVE_INFINITY
  /** A copy has the replica of its original, so its predecessor is an earlier one, and says nothing about the holder. */
  private sharesReplica = false

  constructor(
    private readonly scheme: string,
    private readonly ports: BackendAdmissionPorts,
  ) {}

  get wasRefused(): boolean {
    return Number.isFinite(this.askAgainAtMs)
  }

  /** Whether another process has written the shared partition, whose positions these are, under this server's name. */
  mayBeNamesake(positions: readonly CellPosition[]): boolean {
    const { directory, isCopy, links, serverId } = this.ports
    if (links().links.size > 0) return false
    const { known, replica: own } = directory.shared.ownReplica
    const ofName = positions.filter((position) => writerOf(position) === serverId)
    this.sharesReplica = ofName.some(({ replica }) => replica === own)
    const continuesOwn = !isCopy() && ofName.some(({ replica, to }) => replica === own && to <= known)
    return links().staysOut || (ofName.length > 0 && !continuesOwn)
  }

  /**
   * Whether a guest that has read the backend's cells may take the name. This guesses that a holder which does not answer has
   * ended. If it returns after all, `NameClaim` decides between the two, and neither spends the other's rights.
   */
  async isNameFree(positions: readonly CellPosition[]): Promise<boolean> {
    const { clock, directory, links, refusedBy, serverId } = this.ports
    if (!this.sharesReplica && directory.predecessor()?.departed && !links().staysOut) return true
    if (clock.monotonicMs() < this.askAgainAtMs) return false
    const ask = (server: string) => links().dial(backendAddress(server, this.scheme), ANSWER_MS)
    // The holder comes first, since a member that has no link with it at the moment would accept its clone.
    const ofHolder = await ask(serverId)
    const outcomes = isObjection(ofHolder)
      ? [ofHolder]
      : await Promise.all(this.membersToAsk(positions).map(ask))
    // Unlike the holder's refusal, that of another member stands while that member is away.
    const isRefusedByMember = ![undefined, serverId].includes(refusedBy())
    if (!outcomes.some(isObjection) && !isRefusedByMember && !links().staysOut) return true
    this.askAgainAtMs = clock.monotonicMs() + ASK_AGAIN_MS
    return false
  }

  admitted(): void {
    this.ports.onFree()
  }

  /** A server with a disk keeps its name while it is off, and only the other members can tell whether that was released. */
  private membersToAsk(positions: readonly CellPosition[]): string[] {
    const { directory, publicKey, refusedBy, serverId } = this.ports
    const former = directory.predecessor()
    const mayHaveOtherOwner = former
      ? !former.memoryOnly && !sameBytes(former.publicKey, publicKey)
      : !this.sharesReplica
    // A server with `standingReport` merges nothing yet, and so knows neither its predecessor nor the members. The busiest writers are likely ones.
    const known = former
      ? [...directory.members().keys()]
      : positions.toSorted((one, other) => other.to - one.to).flatMap((position) => writerOf(position) ?? [])
    const members = mayHaveOtherOwner ? known : []
    return [...new Set([refusedBy() ?? serverId, ...members])]
      .filter((server) => server !== serverId)
      .slice(0, MAX_MEMBERS_ASKED)
  }
}

/** A member that has just started, and whose list of names may be outdated, answers 'stopping'. */
function isObjection(outcome: DialOutcome): boolean {
  return outcome.kind === 'refused' && (outcome.reason === 'name-in-use' || outcome.reason === 'stopping')
}

function writerOf({ replica }: CellPosition): string | undefined {
  return isReplicaId(replica) ? serverOfReplica(replica) : undefined
}
