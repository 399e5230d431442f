import { encodeMessage } from '../base/codec/encode.js'
import { MessageType } from '../base/codec/message-type.js'
import { MAX_PARTED_BYTES, type WireTuple } from '../base/codec/wire-value.js'
import type { Environment } from '../base/ports/environment.js'
import type { Limit } from '../base/util/deadline.js'
import type { LedgerFilter } from '../durable/ledger/entry.js'
import type { Ledger } from '../durable/ledger/ledger.js'
import type { PeerLink } from '../mesh/gossip/core/peer.js'
import { PeerRequests } from '../mesh/link/peer-requests.js'
import {
  type HealthAnswer,
  type Inquiry,
  inquiryFromTuple,
  inquiryToTuple,
  type LedgerSearch,
  type Reply,
  replyFromTuple,
  replyToTuple,
} from './core/inquiry-messages.js'
import type { LedgerCut } from './core/unsettled.js'
import { searchLedger } from './ledger-search.js'

/** The most ledger searches that run for other servers at once, and one for each. Further askers repeat their question. */
export const MAX_SEARCHES = 4
const REASK_MS = 1_000

export interface ReportRequestsOptions {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly ledger: () => Ledger | undefined
  /** Hands the ledger what has only been added up so far. */
  readonly writeSums: () => void
  /** Runs this server's health checks. */
  readonly findings: (isRoutine: boolean) => Promise<HealthAnswer>
  readonly cutLedger: (filter: LedgerFilter) => Promise<LedgerCut>
  readonly linkTo: (server: string) => PeerLink | undefined
}

/** Asks other servers for their clock, their health or their ledger, and answers the same questions. */
export class ReportRequests {
  private readonly requests: PeerRequests<Reply | undefined>
  /** The servers for which a search runs, at most `MAX_SEARCHES`. Each is removed when its search ends. */
  private readonly searchingFor = new Set<string>()
  /** The health check under way, which answers every question that arrives meanwhile. */
  private checking: Promise<HealthAnswer> | undefined
  private lastId = 0

  constructor(private readonly options: ReportRequestsOptions) {
    this.requests = new PeerRequests(options.environment.scheduler)
  }

  /** Resolves to undefined if no answer arrives in time. Servers of earlier versions never answer. */
  async ask<Asked extends Inquiry>(
    server: string,
    inquiry: Asked,
    limit: Limit,
  ): Promise<Extract<Reply, Pick<Asked, 'type'>> | undefined> {
    const { environment, linkTo } = this.options
    // The time keeps a restarted server from taking a late answer to its previous run for one of its own.
    const id = Math.max(this.lastId + 1, Math.floor(environment.clock.wallMs()))
    this.lastId = id
    const message = encodeMessage(inquiryToTuple(id, inquiry))
    const send = () => linkTo(server)?.sendControl(message)
    const reply = await this.requests.ask({ ...limit, server, key: id, send, repeatMs: REASK_MS })
    return reply?.type === inquiry.type ? (reply as Extract<Reply, Pick<Asked, 'type'>>) : undefined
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
    else if (inquiry.type === 'health') void this.checkHealth(server, id, inquiry.isRoutine === true)
    else {
      const reply = { type: 'clock', wallMs: this.options.environment.clock.wallMs() } as const
      this.options.linkTo(server)?.sendControl(encodeMessage(replyToTuple(id, reply)))
    }
    return true
  }

  /** This server's own answer. @throws DiskError */
  searchHere(search: LedgerSearch): Promise<Extract<Reply, { type: 'ledger' }>> {
    this.options.writeSums()
    return searchLedger(this.options.environment, this.options.ledger(), search)
  }

  stop(): void {
    this.requests.abandon()
  }

  private async checkHealth(server: string, id: number, isRoutine: boolean): Promise<void> {
    this.checking ??= this.options.findings(isRoutine).finally(() => {
      this.checking = undefined
    })
    // If the node stops meanwhile, the asker names it as a server that did not answer.
    const answer = await this.checking.catch(() => undefined)
    if (answer === undefined) return
    const reply = replyToTuple(id, { type: 'health', ...answer })
    this.options.linkTo(server)?.sendBulk(encodeMessage(reply, MAX_PARTED_BYTES))
  }

  private async search(
    server: string,
    id: number,
    search: Extract<Inquiry, { type: 'ledger' | 'cut' }>,
  ): Promise<void> {
    if (this.searchingFor.has(server) || this.searchingFor.size >= MAX_SEARCHES) return
    this.searchingFor.add(server)
    try {
      const reply: Reply =
        search.type === 'cut'
          ? { type: 'cut', ...(await this.options.cutLedger(search)) }
          : await this.searchHere(search)
      this.options.linkTo(server)?.sendBulk(encodeMessage(replyToTuple(id, reply), MAX_PARTED_BYTES))
    } catch {
      // The files cannot be read. The asker names this server as one that did not answer.
    } finally {
      this.searchingFor.delete(server)
    }
  }
}
