import { type ClusterCopies, type ClusterCopy, spareSlotsOf } from './cluster-copies.js'
import type { StateVersion } from './saved-state.js'
import { includesVersion } from './state-versions.js'

/** The outdated copies of earlier runs that a server keeps while it cannot be sure that it sees their latest contents. */
const MAX_DOUBTFUL_COPIES = 8

/**
 * Decides where in the cluster this server's copy goes. The slot with its name may hold the only copy of saves that this run
 * has not seen, as after a lost disk. Unless that is ruled out, the run writes to a spare slot.
 */
export class OwnCopy {
  /** Whether this run has seen what the server's earlier runs have left in the cluster. */
  knowsEarlierRuns = false
  private readonly spares: readonly string[]
  private spare: string | undefined

  constructor(
    private readonly cluster: ClusterCopies,
    private readonly serverId: string,
    private readonly random: () => number,
  ) {
    this.spares = spareSlotsOf(serverId)
  }

  /** Returns the slot that it has chosen. @throws as `ClusterCopies.write` */
  async write(version: StateVersion, bytes: Uint8Array, copies: readonly ClusterCopy[]): Promise<string> {
    const isReplaceable = (slot: string) =>
      copies.every((copy) => copy.slot !== slot || includesVersion(version, copy.version))
    let slot = this.serverId
    if (!this.knowsEarlierRuns || !isReplaceable(slot)) {
      if (this.spare === undefined || !isReplaceable(this.spare)) this.spare = this.drawSpare(copies)
      slot = this.spare
    }
    await this.cluster.write(
      slot,
      version,
      bytes,
      copies.find((copy) => copy.slot === slot),
    )
    await this.removeRedundant(
      version,
      copies.filter((copy) => copy.slot !== slot),
    )
    return slot
  }

  /** Removes those of the copies that are this server's and that `version` includes. The cluster must hold that version elsewhere. */
  async removeRedundant(version: StateVersion, copies: readonly ClusterCopy[]): Promise<void> {
    const redundant = copies.filter(
      ({ slot, version: held }) =>
        (this.spares.includes(slot) || (slot === this.serverId && this.knowsEarlierRuns)) &&
        includesVersion(version, held),
    )
    for (const { slot } of this.knowsEarlierRuns ? redundant : redundant.slice(0, -MAX_DOUBTFUL_COPIES))
      await this.cluster.remove(slot)
  }

  private drawSpare(copies: readonly ClusterCopy[]): string {
    const free = this.spares.filter((spare) => !copies.some(({ slot }) => slot === spare))
    return free[Math.floor(this.random() * free.length)] ?? this.spares[0]!
  }
}
