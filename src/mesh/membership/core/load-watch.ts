import type { ReplicaId } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { DigestMessage, LoadStage } from '../../gossip/core/messages.js'

/** A round of loading that takes longer leaves a backlog for which a lock would wait. */
const SHORT_ROUND_MS = 2_000
/** A further round is worth its time only while each takes at most this share of the one before. */
const SHRINKING = 0.8

export interface LoadWatchPorts {
  nowMs(): number
  readonly partitions: ReadonlyMap<string, Partition>
  /** Whether this server has never finished a load, so that it holds at most a part of the mesh's data. */
  readonly isNew: boolean
  /**
   * The servers that may yet turn out to be loaded: the linked and the known ones by name, and the configured addresses that
   * lead to neither. There are none once the grace period is over.
   */
  expected(): readonly string[]
  /** The configured peers that are out of reach, and the members that have loaded before. Any of them may have the mesh's data. */
  possibleHolders(): readonly string[]
  /** Whether an operator has declared that the mesh is as new as this server. */
  readonly isFirstOfMesh: boolean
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
 * The others go on writing meanwhile. After a long load the server therefore loads what a loaded peer has reported last, and
 * repeats that until a round is short. If the rounds stop shrinking, it cannot catch up, and does not wait for that.
 *
 * When all servers start together, none is loaded. Each then looks for one during the grace period. Once neither it nor a
 * peer has any prospect of one, it guesses that there is none, and is loaded when it holds what all its peers hold. A new
 * server does not guess while it knows of one that may have all the data, unless it is declared to be the first.
 */
export class LoadWatch {
  /** The peers and backends in the order in which they were heard. Each is removed with its link, or when the load ends. */
  private readonly sources = new Map<string, Source>()
  /** The loaded peer whose link closed before this server had its writes. */
  private lost: (Source & { readonly server: string }) | undefined
  /** The last digest of a loaded peer that is still linked. */
  private latest: { readonly server: string; readonly digest: DigestMessage } | undefined
  private round: { readonly beganMs: number; readonly longestMs: number } | undefined
  /** What a further round has to load. It is given up with that peer's link. */
  private backlog: (Source & { readonly server: string }) | undefined
  private isLoaded = false

  constructor(private readonly ports: LoadWatchPorts) {}

  get stage(): LoadStage {
    if (this.isLoaded) return 'loaded'
    if (this.first('loaded')) return 'fed'
    if (this.lost && this.ports.isNew) return 'stranded'
    const isAwaited = (server: string) => !this.sources.has(server)
    if (this.first('fed') || this.ports.expected().some(isAwaited)) return 'searching'
    return this.needsHolder && this.ports.possibleHolders().length > 0 ? 'stranded' : 'unaided'
  }

  /** What keeps a new server from taking its peers for the whole mesh. */
  awaited(): readonly string[] {
    if (this.isLoaded || !this.needsHolder || this.first('loaded')) return []
    const stranded = [...this.sources].flatMap(([server, { stage }]) => (stage === 'stranded' ? server : []))
    const own = this.ports.possibleHolders()
    return own.length > 0 ? own : stranded.map((server) => `the peers of ${server}`)
  }

  private get needsHolder(): boolean {
    return this.ports.isNew && !this.ports.isFirstOfMesh
  }

  heard(server: string, digest: DigestMessage): void {
    if (this.isLoaded) return
    const { stage = 'loaded' } = digest
    if (stage === 'loaded') {
      this.latest = { server, digest }
      this.round ??= { beganMs: this.ports.nowMs(), longestMs: Number.POSITIVE_INFINITY }
    }
    if (server === this.lost?.server) this.lost = undefined
    // Later digests of the same stage do not move the goal, or the load of a busy mesh would chase them for ever.
    if (this.sources.get(server)?.stage === stage) return
    this.sources.delete(server)
    this.sources.set(server, { stage, missing: this.missingOf(digest) })
  }

  private missingOf({ partitions }: DigestMessage): Source['missing'] {
    return partitions.flatMap(({ partition: name, rows }) => {
      const partition = this.ports.partitions.get(name)
      if (!partition) return []
      return rows
        .filter(({ replica }) => replica !== partition.ownReplica.replica)
        .map(({ replica, sequence: number }) => ({ partition, replica, number }))
        .filter(isMissing)
    })
  }

  linkDown(server: string): void {
    const source = this.sources.get(server)
    this.sources.delete(server)
    if (this.latest?.server === server) this.latest = undefined
    if (this.backlog?.server === server) this.backlog = undefined
    if (source?.stage === 'loaded') this.lost = { ...source, server }
  }

  /** Whether nothing is left to load. */
  isComplete(): boolean {
    for (const { isInstalling } of this.ports.partitions.values()) if (isInstalling) return false
    const loaded = this.first('loaded')
    if (loaded) return isHere(loaded) && this.hasCaughtUp()
    if (this.lost && isHere(this.lost)) return true
    if (this.sources.size === 0 || this.stage !== 'unaided') return false
    // A server with the data of an earlier run is better off than a stranded peer, and becomes that peer's source.
    const hasNoProspect = ({ stage }: Source) =>
      stage === 'unaided' || (stage === 'stranded' && !this.needsHolder)
    const sources = [...this.sources.values()]
    return sources.every(hasNoProspect) && sources.every(isHere)
  }

  /** Begins a further round if the last one calls for it. */
  private hasCaughtUp(): boolean {
    const { backlog, latest, round } = this
    if (backlog && !isHere(backlog)) return false
    const nowMs = this.ports.nowMs()
    const tookMs = nowMs - round!.beganMs
    if (!latest || tookMs <= SHORT_ROUND_MS || tookMs > round!.longestMs) return true
    this.round = { beganMs: nowMs, longestMs: SHRINKING * tookMs }
    this.backlog = { server: latest.server, stage: 'loaded', missing: this.missingOf(latest.digest) }
    return isHere(this.backlog)
  }

  end(): void {
    this.isLoaded = true
    this.latest = undefined
    this.backlog = undefined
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
