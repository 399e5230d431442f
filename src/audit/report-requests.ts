import { encodeMessage } from '../base/codec/encode.js'
import { MessageType } from '../base/codec/message-type.js'
import { MAX_PARTED_BYTES, type WireTuple } from '../base/codec/wire-value.js'
import { NotRunningError, SiloMeshError } from '../base/model/errors.js'
import type { ItemVocabulary } from '../base/model/items/item-search.js'
import type { Logger } from '../base/model/logger.js'
import type { Environment } from '../base/ports/environment.js'
import type { Limit } from '../base/util/deadline.js'
import { DISK_LIMITS } from '../durable/health/disk-health.js'
import type { LedgerFilter } from '../durable/ledger/entry.js'
import { withItemTest } from '../durable/ledger/item-pattern.js'
import type { Ledger } from '../durable/ledger/ledger.js'
import { type LineBatch, MAX_BATCH_BYTES } from '../history/core/copy-messages.js'
import type { FailedReply, LedgerReply, LedgerSearch } from '../history/core/search.js'
import { searchLedger } from '../history/ledger-search.js'
import type { LineKeeper } from '../history/line-keeper.js'
import type { PeerLink } from '../mesh/gossip/core/peer.js'
import { PeerRequests } from '../mesh/link/peer-requests.js'
import {
  type HealthAnswer,
  type Inquiry,
  inquiryFromTuple,
  inquiryToTuple,
  type Reply,
  type RunReport,
  replyFromTuple,
  replyToTuple,
} from './core/inquiry-messages.js'
import type { LedgerCut } from './core/unsettled.js'

/** The most ledger searches that run for other servers at once, and for each one of the ledger and one of the copies. Further askers repeat their question. */
export const MAX_SEARCHES = 4
const REASK_MS = 1_000
/** A longer question must not delay heartbeats. */
const CONTROL_BYTES = 16 * 1024
/** Fewer lines are not worth setting up zlib. */
const COMPRESS_LINES_ABOVE_BYTES = 512

export interface ReportRequestsOptions {
  readonly environment: Pick<Environment, 'clock' | 'compressor' | 'scheduler'>
  readonly ledger: () => Ledger | undefined
  readonly vocabulary: ItemVocabulary
  /** Hands the ledger what has only been added up so far. */
  readonly writeSums: () => void
  /** Runs this server's health checks. */
  readonly findings: (isRoutine: boolean) => Promise<HealthAnswer>
  /** Resolves to undefined if that planner must not have this server's lines. */
  readonly cutLedger: (filter: LedgerFilter) => Promise<LedgerCut | undefined>
  /** See `Saves.isBusy`. */
  readonly isSaveBusy: (scope: string) => boolean
  /** How those of the transfers fare that this server runs. */
  readonly reportRuns: (ids: readonly string[]) => RunReport[]
  /** See `DurableState.proveDisk`. */
  readonly proveDisk: () => Promise<void> | undefined
  readonly keeper: LineKeeper
  readonly logger: Logger
  readonly linkTo: (server: string) => PeerLink | undefined
}

/** Asks other servers for their clock, their health, their transfers, a sync or their ledger, passes them lines, and answers the same questions. */
export class ReportRequests {
  private readonly requests: PeerRequests<Reply | undefined>
  /** The servers for which a search runs, at most `MAX_SEARCHES`. Each is removed when its search ends. */
  private readonly searchingFor = new Set<string>()
  /** The health check under way, which answers every question that arrives meanwhile. */
  private checking: Promise<HealthAnswer> | undefined
  /** The servers whose batch of lines is being stored. Each is removed when that ends. */
  private readonly storingFor = new Set<string>()
  /** The sync under way, which answers every question that arrives meanwhile, unless it is slow. */
  private syncing: { readonly askers: Map<string, number> } | undefined
  private isStoreFailing = false
  private lastSearchFailure: string | undefined
  private lastId = 0

  constructor(private readonly options: ReportRequestsOptions) {
    this.requests = new PeerRequests(options.environment.scheduler)
  }

  /** Resolves to undefined if no answer arrives in time. */
  async ask<Asked extends Inquiry>(
    server: string,
    inquiry: Asked,
    limit: Limit,
  ): Promise<Extract<Reply, Pick<Asked, 'type'>> | undefined> {
    const reply = await this.send(server, inquiry, limit)
    return reply?.type === inquiry.type ? (reply as Extract<Reply, Pick<Asked, 'type'>>) : undefined
  }

  /**
   * Passes lines to a keeper, and resolves as `ask` does. They are compressed from end to end, because a link compresses only
   * large frames, and each hub on the way would do it anew.
   */
  async pass(
    keeper: string,
    batch: LineBatch | undefined,
    options: Limit & { readonly compresses: boolean },
  ): Promise<Extract<Reply, { type: 'pass' }> | undefined> {
    const { compresses, ...limit } = options
    if (!compresses || !batch || batch.lines.length <= COMPRESS_LINES_ABOVE_BYTES)
      return this.ask(keeper, { type: 'pass', batch }, limit)
    // If zlib lacks memory or threads, the lines go as they are.
    const lines = await this.options.environment.compressor.compress(batch.lines).catch(() => undefined)
    const inquiry: Inquiry = lines
      ? { type: 'pass-compressed', batch: { ...batch, lines } }
      : { type: 'pass', batch }
    const reply = await this.send(keeper, inquiry, limit)
    return reply?.type === 'pass' ? reply : undefined
  }

  /** Searches the ledger of another server, and resolves as `ask` does. */
  async searchThere(
    server: string,
    search: LedgerSearch,
    limit: Limit,
  ): Promise<LedgerReply | FailedReply | undefined> {
    const reply = await this.send(server, { type: 'ledger', ...search }, limit)
    return reply?.type === 'ledger' || reply?.type === 'failed' ? reply : undefined
  }

  /** The wall clock of another server, or undefined if it does not answer in time. */
  async readClock(server: string, limit: Limit): Promise<number | undefined> {
    return (await this.ask(server, { type: 'clock' }, limit))?.wallMs
  }

  private send(server: string, inquiry: Inquiry, limit: Limit): Promise<Reply | undefined> {
    const { environment, linkTo } = this.options
    // The time keeps a restarted server from taking a late answer to its previous run for one of its own.
    const id = Math.max(this.lastId + 1, Math.floor(environment.clock.wallMs()))
    this.lastId = id
    const message = encodeMessage(inquiryToTuple(id, inquiry), MAX_PARTED_BYTES)
    const hasLines = inquiry.type === 'pass' || inquiry.type === 'pass-compressed'
    const isBulk = hasLines || message.length > CONTROL_BYTES
    const send = () => linkTo(server)?.[isBulk ? 'sendBulk' : 'sendControl'](message)
    // The sender of lines repeats them itself, within its budget.
    const repeat = hasLines ? {} : { repeatMs: REASK_MS }
    return this.requests.ask({ ...limit, server, key: id, send, ...repeat })
  }

  /** Returns false for a message that belongs to an audit. @throws FrameError */
  receive(server: string, type: number, tuple: WireTuple): boolean {
    if (type === MessageType.auditAnswer) {
      const answered = replyFromTuple(tuple)
      if (answered) this.requests.answered(server, answered.id, answered.reply)
      return answered !== undefined
    }
    const asked = inquiryFromTuple(tuple)
    if (!asked) return false
    const { id, inquiry } = asked
    if (inquiry.type === 'ledger' || inquiry.type === 'cut') void this.search(server, id, inquiry)
    else if (inquiry.type === 'pass' || inquiry.type === 'pass-compressed')
      void this.store(server, id, inquiry)
    else if (inquiry.type === 'health') void this.checkHealth(server, id, inquiry.isRoutine === true)
    else if (inquiry.type === 'sync') void this.sync(server, id)
    else if (inquiry.type === 'transfers') {
      const reply = replyToTuple(id, { type: 'transfers', runs: this.options.reportRuns(inquiry.ids) })
      this.options.linkTo(server)?.sendBulk(encodeMessage(reply, MAX_PARTED_BYTES))
    } else {
      const { environment, isSaveBusy } = this.options
      const reply: Reply =
        inquiry.type === 'save'
          ? { type: 'save', isBusy: isSaveBusy(inquiry.scope) }
          : { type: 'clock', wallMs: environment.clock.wallMs() }
      this.options.linkTo(server)?.sendControl(encodeMessage(replyToTuple(id, reply)))
    }
    return true
  }

  /** This server's own answer. @throws DiskError */
  searchHere(search: LedgerSearch): Promise<LedgerReply> {
    this.options.writeSums()
    return searchLedger(
      this.options.environment,
      this.options.ledger(),
      withItemTest(search, this.options.vocabulary),
    )
  }

  stop(): void {
    this.requests.abandon()
  }

  private async checkHealth(server: string, id: number, isRoutine: boolean): Promise<void> {
    this.checking ??= this.options.findings(isRoutine).finally(() => {
      this.checking = undefined
    })
    // If the node stops meanwhile, the asker names it as a server that did not answer.
    const answer = await this.checking.catch((error: unknown) => {
      if (!(error instanceof NotRunningError))
        this.options.logger.warn(
          { error, serverId: server },
          'this server could not check its health for another',
        )
    })
    if (answer === undefined) return
    const reply = replyToTuple(id, { type: 'health', ...answer })
    this.options.linkTo(server)?.sendBulk(encodeMessage(reply, MAX_PARTED_BYTES))
  }

  private async sync(server: string, id: number): Promise<void> {
    if (this.syncing) return void this.syncing.askers.set(server, id)
    const askers = new Map([[server, id]])
    this.syncing = { askers }
    try {
      const { clock } = this.options.environment
      const beganMs = clock.monotonicMs()
      const proof = this.options.proveDisk()
      if (!proof) return
      await proof
      // To a server that has asked near its end, a slow sync would look prompt.
      if (clock.monotonicMs() - beganMs >= DISK_LIMITS.slowMs) return
      for (const [asker, question] of askers)
        this.options.linkTo(asker)?.sendControl(encodeMessage(replyToTuple(question, { type: 'sync' })))
    } catch (error) {
      // The journal reports its own faults, and silence is the answer.
      if (!(error instanceof SiloMeshError)) throw error
    } finally {
      this.syncing = undefined
    }
  }

  private async store(
    server: string,
    id: number,
    inquiry: Extract<Inquiry, { type: 'pass' | 'pass-compressed' }>,
  ): Promise<void> {
    if (this.storingFor.has(server)) return
    this.storingFor.add(server)
    const { keeper, linkTo, logger } = this.options
    try {
      const batch = inquiry.type === 'pass' ? inquiry.batch : await this.decompressed(inquiry.batch)
      const held = await keeper.take(server, batch)
      linkTo(server)?.sendControl(encodeMessage(replyToTuple(id, { type: 'pass', held })))
      if (batch) this.isStoreFailing = false
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      if (!this.isStoreFailing) logger.warn({ error }, "other servers' ledger lines cannot be stored for now")
      this.isStoreFailing = true
    } finally {
      this.storingFor.delete(server)
    }
  }

  /** @throws FrameError */
  private async decompressed(batch: LineBatch): Promise<LineBatch> {
    const { compressor } = this.options.environment
    const lines =
      compressor.decompressSmall?.(batch.lines) ?? (await compressor.decompress(batch.lines, MAX_BATCH_BYTES))
    return { ...batch, lines }
  }

  private async search(
    server: string,
    id: number,
    search: Extract<Inquiry, { type: 'ledger' | 'cut' }>,
  ): Promise<void> {
    const asker = search.ranges ? `${server} copies` : server
    if (this.searchingFor.has(asker) || this.searchingFor.size >= MAX_SEARCHES) return
    this.searchingFor.add(asker)
    const { linkTo, logger } = this.options
    const answer = (reply: Reply) =>
      linkTo(server)?.sendBulk(encodeMessage(replyToTuple(id, reply), MAX_PARTED_BYTES))
    try {
      const reply = search.type === 'cut' ? await this.cut(search) : await this.searchHere(search)
      if (reply) answer(reply)
      this.lastSearchFailure = undefined
    } catch (error) {
      // An open dashboard repeats its search every few seconds.
      if (String(error) !== this.lastSearchFailure)
        logger.warn({ error, serverId: server }, "this server's ledger cannot be read for a search")
      this.lastSearchFailure = String(error)
      answer({ type: 'failed', error: String(error) })
    } finally {
      this.searchingFor.delete(asker)
    }
  }

  private async cut(inquiry: Extract<Inquiry, { type: 'cut' }>): Promise<Reply | undefined> {
    const cut = await this.options.cutLedger(inquiry)
    return cut && { type: 'cut', ...cut }
  }
}
