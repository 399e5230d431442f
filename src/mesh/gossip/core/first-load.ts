import type { ReplicaId } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { DigestMessage } from './messages.js'
import type { Peer } from './peer.js'

/** A mesh with no more replicas than this is simply loaded from all peers at once. */
const FEW_REPLICAS = 16
/** After so many rounds of anti-entropy the other peers may help, in case the first one is slow or stuck. */
const MOST_ROUNDS = 3

/**
 * Lets a new server load a large mesh from its first peer alone. Every peer that gets its empty digest would send it
 * everything, so the others get theirs when the load is over. The overlay waits too, since a part of the member cells
 * would name the wrong hubs.
 */
export class FirstLoad {
  private isOver: boolean
  private source: Peer | undefined
  /** The replicas of which the source has writes and this server has none yet. Undefined until its digest has come. */
  private missing: { readonly partition: Partition; readonly replica: ReplicaId }[] | undefined
  private rounds = 0

  constructor(
    private readonly partitions: ReadonlyMap<string, Partition>,
    private readonly onOver: () => void,
  ) {
    this.isOver = [...partitions.values()].some((partition) => partition.replicas().length > 1)
  }

  /** Whether the load is under way, from a server of a mesh with tiers. */
  get isFromTiers(): boolean {
    return this.missing !== undefined && this.source?.stance.tier !== 'flat'
  }

  withholds(peer: Peer): boolean {
    return this.source !== undefined && peer !== this.source
  }

  linkUp(peer: Peer): void {
    // A server with packs is not new, and a peer that copies them sends no digest that would end the wait.
    if (!this.isOver && !this.partitions.get('')?.sleepers.cells.stack) this.source ??= peer
  }

  linkDown(peer: Peer): void {
    if (peer === this.source) this.end()
  }

  /** A small digest of any peer ends the wait, or new servers that chose each other in a circle would all wait. */
  onDigest(peer: Peer, { partitions }: DigestMessage): void {
    if (this.source === undefined || this.missing !== undefined) return
    const missing = partitions.flatMap(({ partition: name, rows }) => {
      const partition = this.partitions.get(name)!
      const lacking = rows.filter(({ sequence, replica }) => sequence > 0 && partition.known(replica) === 0)
      return lacking.map(({ replica }) => ({ partition, replica }))
    })
    if (missing.length <= FEW_REPLICAS) this.end()
    else if (peer === this.source) this.missing = missing
  }

  merged(): void {
    const { missing } = this
    if (missing === undefined) return
    for (let last = missing.at(-1); last && last.partition.known(last.replica) > 0; last = missing.at(-1))
      missing.pop()
    if (missing.length === 0) this.end()
  }

  /** A round of anti-entropy. */
  tick(): void {
    if (this.source !== undefined && ++this.rounds >= MOST_ROUNDS) this.end()
  }

  private end(): void {
    this.isOver = true
    this.source = undefined
    this.missing = undefined
    this.onOver()
  }
}
