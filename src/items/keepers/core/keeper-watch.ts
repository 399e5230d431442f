/** A keeper that owes an acknowledgement for this long gets no idle rights for the moment. */
const LATE_MS = 1_000
/** A keeper that owes an acknowledgement for this long no longer counts, and its storages go to the others. */
export const SILENT_MS = 5_000
/** How long an acknowledgement vouches for a keeper. */
export const VOUCHES_MS = 5_000
/** A routed acknowledgement can get lost, so a silent keeper is given a new write this often. */
const ASK_AGAIN_MS = 30_000

/** Sums of this server's sequence numbers, over the partitions that it shares with one keeper. */
export interface KeeperProgress {
  readonly written: number
  readonly acknowledged: number
}

export interface KeeperWatchPorts {
  /** The other keepers that are heard, by name. */
  keeperProgress(): ReadonlyMap<string, KeeperProgress>
  /** Makes a write that changes nothing, and that every server acknowledges. */
  writeProbe(): void
}

interface Watched extends KeeperProgress {
  /** When this server made its first write after the keeper's latest acknowledgement. */
  owedSinceMs: number | undefined
  readonly acknowledgedMs: number | undefined
}

/**
 * Tells which keepers acknowledge this server's writes. One whose disk is full or stalled still sends heartbeats, but
 * cannot lend what it is granted. Progress counts rather than lag, so a keeper that is merely busy stays in use.
 */
export class KeeperWatch {
  /** Every look replaces it. */
  private watched = new Map<string, Watched>()
  private nowMs = 0
  private askedMs = Number.NEGATIVE_INFINITY

  constructor(private readonly ports: KeeperWatchPorts) {}

  look(nowMs: number): void {
    const progress = [...this.ports.keeperProgress()]
    this.watched = new Map(progress.map(([server, now]) => [server, this.advance(server, now, nowMs)]))
    this.nowMs = nowMs
  }

  /** Whether the server was a keeper at the latest look. */
  has(server: string): boolean {
    return this.watched.has(server)
  }

  isSilent(server: string): boolean {
    return this.owedMs(server) >= SILENT_MS
  }

  /** Whether the keeper has acknowledged a write during this watch, and has not fallen silent since. */
  hasAnswered(server: string): boolean {
    return this.watched.get(server)?.acknowledgedMs !== undefined && !this.isSilent(server)
  }

  /** Whether the keeper acknowledges writes right now. If only a new write can show that, this makes one. */
  confirm(server: string): boolean {
    const watched = this.watched.get(server)
    if (!watched) return false
    const { acknowledgedMs = Number.NEGATIVE_INFINITY, owedSinceMs } = watched
    if (this.nowMs - acknowledgedMs < VOUCHES_MS) return this.owedMs(server) < LATE_MS
    if (owedSinceMs === undefined) this.ask()
    return false
  }

  /** Gives the keepers that have long been silent another chance. */
  askAgain(): void {
    if (this.nowMs - this.askedMs < ASK_AGAIN_MS) return
    if ([...this.watched.keys()].some((server) => this.owedMs(server) >= ASK_AGAIN_MS)) this.ask()
  }

  private ask(): void {
    this.askedMs = this.nowMs
    for (const watched of this.watched.values()) watched.owedSinceMs ??= this.nowMs
    this.ports.writeProbe()
  }

  private owedMs(server: string): number {
    return this.nowMs - (this.watched.get(server)?.owedSinceMs ?? this.nowMs)
  }

  private advance(server: string, now: KeeperProgress, nowMs: number): Watched {
    const before = this.watched.get(server)
    if (!before) return { ...now, owedSinceMs: undefined, acknowledgedMs: undefined }
    const owedSinceMs = before.owedSinceMs ?? (now.written > before.written ? nowMs : undefined)
    // A keeper repeats its old acknowledgements over each new link, which says nothing about its disk.
    const hasAnswered = owedSinceMs !== undefined && now.acknowledged > before.acknowledged
    // The answer dates from the previous look, because this server may have stalled since.
    return hasAnswered
      ? { ...now, owedSinceMs: undefined, acknowledgedMs: this.nowMs }
      : { ...now, owedSinceMs, acknowledgedMs: before.acknowledgedMs }
  }
}
