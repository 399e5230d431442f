import type { Environment, Timer } from '../../base/ports/environment.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import { CellKind } from '../../state/model/cell.js'
import { VERSION } from '../../version.js'
import { type MemberDirectory, type MemberRecord, memberToValue } from './members.js'

export interface PresenceOptions {
  readonly serverId: string
  readonly dataDir: string | undefined
  readonly environment: Environment
  readonly durableState: DurableState
  readonly directory: MemberDirectory
  readonly publicKey: Uint8Array
  readonly address: () => string
  /** Whether this server votes in the strong group, and no other voter could notice that its disk is an older copy. */
  readonly decidesAlone: () => boolean
}

/** Waits until another server holds writes of this one. */
export interface DepartureWaiters {
  reach(group: WriteGroup['numbered'], level: 'ANY', options: { readonly timeoutMs: number }): Promise<void>
}

/** How long a stopping node waits for its departure to reach a peer. */
const DEPART_TIMEOUT_MS = 2_000

/** How long a voter may have written to its Raft log without any other server being able to know. */
const TRACE_MS = 1_000

/** What this server says of itself in its member cell. */
export class Presence {
  private readonly startedMs: number
  private traceTimer: Timer | undefined
  private departed = false

  constructor(private readonly options: PresenceOptions) {
    this.startedMs = Math.floor(options.environment.clock.wallMs())
  }

  announce(departed = false): void {
    const { address, dataDir, directory, durableState, publicKey, serverId } = this.options
    const { shared } = durableState.partitions
    const card: MemberRecord = {
      replica: durableState.incarnation.replica,
      address: address(),
      worlds: durableState.partitions.worlds(),
      version: VERSION,
      publicKey,
      memoryOnly: dataDir === undefined,
      departed,
      startedMs: this.startedMs,
    }
    const entry = shared.table.entry(shared.table.namespace(CellKind.member, ''), serverId)
    shared.own.setObject(entry, memberToValue(card))
    durableState.groupOf(shared)
    directory.announced(serverId, card)
  }

  /**
   * This server's part in the strong group has written to the journal. In a group of one or two voters no other voter
   * could notice that this one is a restored backup. But each peer knows the numbers of this replica's writes. So this
   * server writes its cell again, and by that write peers recognise the backup (RAFT-9).
   */
  strongWritten(): void {
    if (this.departed) return
    this.traceTimer ??= this.options.environment.scheduler.after(TRACE_MS, () => {
      this.traceTimer = undefined
      if (this.options.durableState.journalStatus === 'ok' && this.options.decidesAlone()) this.announce()
    })
  }

  stop(): void {
    this.departed = true
    this.traceTimer?.cancel()
  }

  /** Leaves the membership. Others should know before this server is gone; undefined when none is linked. */
  async depart(others: DepartureWaiters | undefined): Promise<void> {
    const { durableState } = this.options
    this.stop()
    if (durableState.journalStatus !== 'ok') return
    this.announce(true)
    if (!others || durableState.committer.numberingHeld) return
    const group = durableState.groupOf(durableState.partitions.shared)
    await others.reach(group.numbered, 'ANY', { timeoutMs: DEPART_TIMEOUT_MS }).catch(() => undefined)
  }
}
