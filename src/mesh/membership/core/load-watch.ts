import type { ReplicaId } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { DigestMessage, LoadStage } from '../../gossip/core/messages.js'

export interface LoadWatchPorts {
  readonly partitions: ReadonlyMap<string, Partition>
  /** Whether this server has never finished a load, so that it holds at most a part of the mesh's data. */
  readonly isNew: boolean
  /**
   * The servers that may yet turn out to be loaded: the linked and the known ones by name, and the configured addresses that
   * lead to neither. There are none once the grace period is over.
   */
  expected(): readonly string[]
  /** Whether this server may take peers that are not loaded for the whole mesh. */
  mayGuess(): boolean
}

interface Source {
  readonly stage: LoadStage
  /** What it held when it reached that stage, and this server still lacks. */
  readonly missing: { readonly partition: Partition; readonly replica: ReplicaId; readonly number: number }[]
}

/**
 * Decides when a starting server has loaded its mesh (invariant N3). That is when it holds what its first *loaded* peer
 * held at their meeting. A peer that is itself loading may hold nothing yet, so it does not count.
 *
 * When all servers start together, none is loaded. Each then looks for one during the grace period. Once neither it nor a
 * peer has any prospect of one, it guesses that there is none, and is loaded when it holds what all its peers hold.
 */
export class LoadWatch {
  /** The peers and backends in the order in which they were heard. Each is removed with its link, or when the load ends. */
  private readonly sources = new Map<string, Source>()
  /** The loaded peer whose link closed before this server had its writes. */
  private lost: (Source & { readonly server: string }) | undefined
  private isLoaded = false

  constructor(private readonly ports: LoadWatchPorts) {}

  get stage(): LoadStage {
    if (this.isLoaded) return 'loaded'
    if (this.first('loaded')) return 'fed'
    if (this.lost && this.ports.isNew) return 'stranded'
    const isAwaited = (server: string) => !this.hasHeard(server)
    return this.first('fed') || this.ports.expected().some(isAwaited) ? 'searching' : 'unaided'
  }

  hasHeard(server: string): boolean {
    return this.sources.has(server)
  }

  heard(server: string, { partitions, stage = 'loaded' }: DigestMessage): void {
    if (this.isLoaded) return
    if (server === this.lost?.server) this.lost = undefined
    // Later digests of the same stage are ignored, or the load of a busy mesh would chase them for ever.
    if (this.sources.get(server)?.stage === stage) return
    const missing = partitions.flatMap(({ partition: name, rows }) => {
      const partition = this.ports.partitions.get(name)
      if (!partition) return []
      return rows
        .filter(({ replica }) => replica !== partition.ownReplica.replica)
        .map(({ replica, first: number }) => ({ partition, replica, number }))
        .filter(isMissing)
    })
    this.sources.delete(server)
    this.sources.set(server, { stage, missing })
  }

  linkDown(server: string): void {
    const source = this.sources.get(server)
    this.sources.delete(server)
    if (source?.stage === 'loaded') this.lost = { ...source, server }
  }

  /** Whether nothing is left to load. */
  isComplete(): boolean {
    for (const { isInstalling } of this.ports.partitions.values()) if (isInstalling) return false
    const loaded = this.first('loaded')
    if (loaded) return isHere(loaded)
    if (this.lost && isHere(this.lost)) return true
    if (this.sources.size === 0 || this.stage !== 'unaided' || !this.ports.mayGuess()) return false
    // A server with the data of an earlier run is better off than a stranded peer, and becomes that peer's source.
    const hasNoProspect = ({ stage }: Source) =>
      stage === 'unaided' || (stage === 'stranded' && !this.ports.isNew)
    const sources = [...this.sources.values()]
    return sources.every(hasNoProspect) && sources.every(isHere)
  }

  end(): void {
    this.isLoaded = true
    this.sources.clear()
    this.lost = undefined
  }

  private first(stage: LoadStage): Source | undefined {
    for (const source of this.sources.values()) if (source.stage === stage) return source
    return undefined
  }
}

/** Checks only the last row: merged writes stay merged, and thousands of replicas may be outstanding. */
function isHere({ missing }: Source): boolean {
  for (let last = missing.at(-1); last !== undefined; last = missing.at(-1)) {
    if (last.partition.takes !== 'nothing' && isMissing(last)) return false
    missing.pop()
  }
  return true
}

/** Writes of a replica that has been folded and released do not count as missing, even if a peer still holds them. */
function isMissing({ partition, replica, number }: Source['missing'][number]): boolean {
  return partition.known(replica) < number && !partition.folds.isReleased(replica)
}
