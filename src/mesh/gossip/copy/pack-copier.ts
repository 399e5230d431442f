import type { WireTuple } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import type { Logger } from '../../../base/model/logger.js'
import type { Environment } from '../../../base/ports/environment.js'
import type { DurableState } from '../../../durable/commit/durable-state.js'
import type { Image } from '../../../durable/dormant/image.js'
import { DELTA_BYTES } from '../../../state/model/limits.js'
import type { Peer } from '../core/peer.js'
import { type CopyProgress, ImageFetch } from './image-fetch.js'

/** After so many failed attempts the server loads by deltas, which make progress under any conditions. */
const MAX_ATTEMPTS = 6
const LOG_EVERY_MS = 2_000
const PAGES_A_CHUNK = 3

export interface PackCopierOptions {
  readonly state: DurableState
  readonly environment: Environment
  readonly logger: Logger
  /** False if this server loads from a backend. */
  readonly isEnabled: boolean
  readonly peers: ReadonlyMap<string, Peer>
  isLoaded(): boolean
  /** While true, no copy begins. */
  isClosed(): boolean
  isObserver(server: string): boolean
  onInstalled(source: Peer, image: Image): void
  /** Called once, when this server's digests may leave. */
  onEnd(): void
}

/**
 * Loads a new server from the packs of one peer. Every peer that got its digest would send it all cells, so the digests wait
 * until the copy has ended. It ends at once if the first peer neither has packs nor is copying some. Deltas then bring whatever
 * is missing.
 */
export class PackCopier {
  private isOver: boolean
  private isStopped = false
  private attempt: ImageFetch | undefined
  private running: Promise<void> | undefined
  /** By server, its failed attempts, which are infinite if its packs were unfit. There are at most `MAX_ATTEMPTS`. */
  private readonly failures = new Map<string, number>()
  private attempts = 0
  private lastId = 0
  private loggedAtMs = 0

  constructor(private readonly options: PackCopierOptions) {
    this.isOver = !options.isEnabled || !options.state.takesImage(options.state.partitions.shared)
  }

  get withholdsDigests(): boolean {
    return !this.isOver
  }

  get progress(): CopyProgress | undefined {
    return this.attempt && { ...this.attempt.progress }
  }

  /** Call it after a link has opened or closed, and after a digest. */
  peersChanged(): void {
    const { isLoaded, isObserver, peers } = this.options
    const { attempt } = this
    attempt?.checkLink()
    if (this.isOver || this.isStopped || attempt || peers.size === 0 || this.options.isClosed()) return
    const failuresOf = ({ server }: Peer) => this.failures.get(server) ?? 0
    const mayLend = ({ lendsPacks, ready, wasCopying }: Peer) => lendsPacks || (wasCopying && ready)
    const [source] = [...peers.values()]
      .filter((peer) => mayLend(peer) && !isObserver(peer.server) && Number.isFinite(failuresOf(peer)))
      .sort((left, right) => failuresOf(left) - failuresOf(right))
    if (source && !isLoaded() && this.attempts++ < MAX_ATTEMPTS) this.running = this.copyFrom(source)
    else if (isLoaded() || !this.awaitsCopiers()) this.end()
  }

  /**
   * Of several new servers, one may well link with another first. Only a server that has never tried a copy waits for such a
   * peer, so none waits in a circle.
   */
  private awaitsCopiers(): boolean {
    const peers = [...this.options.peers.values()]
    return (
      this.attempts === 0 && peers.some(({ wasCopying }) => wasCopying) && !peers.some(({ ready }) => ready)
    )
  }

  answered(peer: Peer, id: number, values: WireTuple): void {
    if (this.attempt?.peer === peer) this.attempt.answered(id, values)
  }

  /** The copied files stay for the next start. Resolves when none of them is open any more. */
  async stop(): Promise<void> {
    this.isStopped = true
    this.attempt?.end('this server stops')
    if (this.attempt?.progress.phase !== 'installing') await this.running
  }

  private async copyFrom(source: Peer): Promise<void> {
    const { environment, isLoaded, isObserver, logger, state } = this.options
    const dormancy = state.dormancy!
    const { copies } = dormancy.shelf
    const attempt = new ImageFetch(source, {
      scheduler: environment.scheduler,
      copies,
      chunkBytes: Math.min(DELTA_BYTES, PAGES_A_CHUNK * state.tuning.dormancy.pageBytes),
      isLinked: () => this.options.peers.get(source.server) === source,
      nextId: () => ++this.lastId,
      progressed: () => this.progressed(),
    })
    this.attempt = attempt
    this.loggedAtMs = environment.clock.monotonicMs()
    const facts = { serverId: source.server }
    logger.info(facts, 'copying the packs of a peer')
    environment.probe?.copyBegun?.({ peer: source.server })
    const images: Image[] = []
    try {
      for (const partition of dormancy.hosted.filter((each) => state.takesImage(each))) {
        const image = await attempt.fetch(partition)
        if (image) images.push(image)
      }
      attempt.signal.throwIfAborted()
      attempt.progress.phase = 'installing'
      environment.probe?.copyInstalling?.({ peer: source.server })
      const mayInstall = () => !isLoaded() && !isObserver(source.server) && !this.isStopped
      if (images.length > 0 && (await state.install(images, mayInstall))) {
        logger.info({ ...facts, bytes: attempt.progress.bytes }, 'the packs of a peer were copied')
        environment.probe?.packsCopied?.({ peer: source.server, outcome: 'installed' })
      } else if (images.length > 0 && !this.isStopped)
        logger.warn(facts, 'the copied packs could not be installed; this server loads by deltas')
      this.end(source, images)
    } catch (error) {
      await this.failed(attempt, images, error)
    } finally {
      attempt.end('the attempt is over')
      this.attempt = undefined
    }
    this.peersChanged()
  }

  private async failed(
    { isResumed, peer, progress, records, signal }: ImageFetch,
    images: readonly Image[],
    error: unknown,
  ): Promise<void> {
    const { server } = peer
    const { environment, logger, state } = this.options
    const { copies } = state.dormancy!.shelf
    if (this.isStopped) return
    this.failures.set(server, (this.failures.get(server) ?? 0) + 1)
    if (error instanceof FrameError && progress.phase !== 'installing') {
      const next = isResumed
        ? 'They are copied again'
        : `Check the disk of ${server}. This server loads in another way`
      logger.error(
        { serverId: server },
        `the copied packs of ${server} are refused: ${error.message}. ${next}`,
      )
      environment.probe?.packsCopied?.({ peer: server, outcome: 'refused', problem: error.message })
      if (!isResumed) this.failures.set(server, Number.POSITIVE_INFINITY)
      await copies.discard()
    } else if (signal.aborted && error === signal.reason) {
      logger.warn({ serverId: server }, `the copy of the packs of ${server} is interrupted: ${error}`)
      environment.probe?.packsCopied?.({ peer: server, outcome: 'interrupted' })
      if (records.length > 0) await copies.discard(records)
    } else {
      logger.warn(
        { error, serverId: server },
        'the packs of a peer could not be copied; this server loads by deltas',
      )
      environment.probe?.copyFailed?.({ error })
      this.end(peer, images)
    }
  }

  private progressed(): void {
    const { environment, logger, state } = this.options
    // A pack of this server's own first writes would rule the copy out.
    state.dormancy!.postpone()
    const nowMs = environment.clock.monotonicMs()
    if (nowMs < this.loggedAtMs + LOG_EVERY_MS) return
    this.loggedAtMs = nowMs
    const { bytes, source, totalBytes } = this.attempt!.progress
    logger.info({ serverId: source, bytes, totalBytes }, 'copying the packs of a peer')
  }

  private end(source?: Peer, images: readonly Image[] = []): void {
    if (this.isStopped) return
    const { onEnd, onInstalled, state } = this.options
    const { shelf } = state.dormancy!
    this.isOver = true
    for (const image of images) if (image.isMerged) onInstalled(source!, image)
    onEnd()
    if (this.attempts > 0 || shelf.hadCopies) this.running = shelf.copies.discard()
  }
}
