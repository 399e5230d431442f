import type { ReplicaId } from '../../base/model/identity.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import type { Candidacy } from '../../consensus/group/core/nomination.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import { CellKind } from '../../state/model/cell.js'
import { VERSION } from '../../version.js'
import type { Admission } from '../gossip/core/quorum.js'
import { PROTOCOL_VERSION } from '../link/hello.js'
import type { HubWish } from '../overlay/core/ranking.js'
import { type KeeperState, type MemberDirectory, type MemberRecord, memberToValue } from './members.js'

export interface PresenceOptions {
  readonly serverId: string
  readonly dataDir: string | undefined
  readonly environment: Environment
  readonly durableState: DurableState
  readonly directory: MemberDirectory
  readonly publicKey: Uint8Array
  readonly address: () => string
  /** Undefined if this server cannot take part in tiers. */
  readonly hub: HubWish | undefined
  readonly secretGeneration: () => number
  readonly settings: MemberRecord['settings']
  readonly keeper: boolean | undefined
  /** Whether this server keeps rights and may vote, whatever `keeper` and `role` say, while the mesh has no named keeper. */
  readonly isUnplanned: boolean
  /** Whether this server has a copy of its mesh, without which it may not know of the named keepers. */
  readonly hasLoaded: () => boolean
  readonly candidacy: () => Candidacy | undefined
  readonly isNewReplica: boolean
  /** How far this server is admitted at its start. */
  readonly admission: Admission
  readonly role: 'voter' | 'member'
  readonly usesStandingReports: () => boolean
  readonly mayHaveReport: () => boolean
  readonly disposable: boolean
  readonly retireAfterMs: number
  /** Whether this server votes in the strong group, and no other voter could notice that its disk is an older copy. */
  readonly decidesAlone: () => boolean
  /** Makes the writes that must be committed together with the member cell. */
  readonly onAnnounced?: () => void
}

/** Waits until another server holds writes of this one. */
export interface DepartureWaiters {
  reach(group: WriteGroup['numbered'], level: 'ANY', options: { readonly timeoutMs: number }): Promise<void>
}

/** How long a stopping node waits for its departure to reach a peer. */
const DEPART_TIMEOUT_MS = 2_000

/** The longest delay between a voter's Raft log write and the member cell write that makes it visible to peers. */
const TRACE_MS = 1_000

/** Publishes this server's record in its member cell. */
export class Presence {
  private readonly startedMs: number
  private traceTimer: Timer | undefined
  private departed = false
  private hasAnnouncedDeparture = false
  private isCellDue = false
  private keeperState: KeeperState = 'keeping'
  /** Whether this server keeps rights and may vote for want of a named keeper. Undefined before the start. */
  private isAmongEquals: boolean | undefined
  private nominee: ReplicaId | undefined
  admission: Admission

  constructor(private readonly options: PresenceOptions) {
    this.startedMs = Math.floor(options.environment.clock.wallMs())
    this.admission = options.admission
  }

  /**
   * A new replica writes its cell only when it may number it. An unnumbered write would leave markers on every server,
   * and this one would have to report its running time to all of them until the markers expire.
   */
  start(): void {
    const { directory, durableState, serverId } = this.options
    this.isAmongEquals = this.areAllEqual()
    this.isCellDue = this.options.isNewReplica && durableState.committer.numberingHeld
    if (this.isCellDue) directory.announced(serverId, this.record(false))
    else this.announce()
  }

  /** Called when the peers have had their say about this replica's writes. */
  verified(): void {
    if (this.isCellDue && !this.departed) this.announce()
  }

  announce(departed = false): void {
    const { directory, durableState, serverId } = this.options
    const { shared } = durableState.partitions
    // A new server's admission thus carries its roles, which would otherwise cost a write of their own.
    if (!this.departed) this.isAmongEquals = this.areAllEqual()
    const record = this.record(departed)
    const entry = shared.table.entry(shared.table.namespace(CellKind.member, ''), serverId)
    shared.own.setObject(entry, memberToValue(record))
    this.options.onAnnounced?.()
    durableState.groupOf(shared)
    directory.announced(serverId, record)
    this.isCellDue = false
    this.hasAnnouncedDeparture = departed
  }

  /** Writes the record again, which gives the other servers something to acknowledge. */
  repeat(): void {
    const { committer, journalStatus } = this.options.durableState
    if (journalStatus === 'ok' && !committer.numberingHeld) this.announce(this.hasAnnouncedDeparture)
  }

  get isKeeper(): boolean {
    return this.isAmongEquals === true || this.options.keeper === true
  }

  /** Takes up or gives up the roles of a keeper and a voter, once the first keeper is named or the last named one has gone. */
  membersChanged(): void {
    if (this.isAmongEquals === undefined || this.isAmongEquals === this.areAllEqual()) return
    this.isAmongEquals = !this.isAmongEquals
    this.changedUnlessDue()
  }

  /** Tells the others whom this server accepts as the founder of the Raft group. */
  nominate(nominee: ReplicaId): void {
    if (nominee === this.nominee) return
    this.nominee = nominee
    this.changedUnlessDue()
  }

  private areAllEqual(): boolean {
    const { directory, hasLoaded, isUnplanned, serverId } = this.options
    return isUnplanned && hasLoaded() && !directory.hasNamedKeeperBesides(serverId)
  }

  /** A cell that is still due will have the change. */
  private changedUnlessDue(): void {
    if (this.isCellDue) this.options.directory.announced(this.options.serverId, this.record(false))
    else this.changed()
  }

  private record(departed: boolean): MemberRecord {
    const { address, dataDir, durableState, publicKey } = this.options
    return {
      replica: durableState.incarnation.replica,
      address: address(),
      worlds: durableState.partitions.worlds(),
      version: VERSION,
      publicKey,
      memoryOnly: dataDir === undefined,
      departed,
      startedMs: this.startedMs,
      protocolVersion: PROTOCOL_VERSION,
      hub: this.options.hub,
      secretGeneration: this.options.secretGeneration(),
      settings: this.options.settings,
      keeper: this.isKeeper ? this.keeperState : undefined,
      isUnplanned: this.options.isUnplanned,
      candidacy: this.options.candidacy(),
      nominee: this.nominee,
      ...(this.keeperState === 'handing-over' && { handsOverInStart: durableState.incarnation.starts }),
      admission: this.admission,
      declinesVote: this.options.role === 'member' && !this.isAmongEquals,
      usesStandingReports: this.options.usesStandingReports(),
      mayHaveReport: this.options.mayHaveReport(),
      retireAfterMs: this.options.disposable ? this.options.retireAfterMs : undefined,
    }
  }

  /**
   * Called when this server's Raft member has written to the journal. In a group of one or two voters, no other
   * voter could detect that this one was restored from a backup. Every peer tracks this replica's sequence numbers,
   * though, so the server rewrites its member cell, and peers detect a restore by that missing write (RAFT-9).
   */
  strongWritten(): void {
    if (this.departed) return
    this.traceTimer ??= this.options.environment.scheduler.after(TRACE_MS, () => {
      this.traceTimer = undefined
      if (this.options.durableState.journalStatus === 'ok' && this.options.decidesAlone()) this.announce()
    })
  }

  /** Call it when the record has changed, as with a new mesh secret, of which unlinked servers learn only from the cell. */
  changed(): void {
    if (!this.departed && this.options.durableState.journalStatus === 'ok') this.announce()
  }

  /** Returns the write that tells the others, or undefined if none can be made now. */
  setAdmission(admission: Admission): WriteGroup['numbered'] | undefined {
    const { durableState } = this.options
    if (this.departed || durableState.journalStatus !== 'ok') return undefined
    this.admission = admission
    this.announce()
    return durableState.groupOf(durableState.partitions.shared).numbered
  }

  /** Tells the others whether this keeper refuses further rights. */
  setHandingOver(isHandingOver: boolean): void {
    this.keeperState = isHandingOver ? 'handing-over' : 'keeping'
    if (this.isKeeper && this.options.durableState.journalStatus === 'ok') this.announce()
  }

  stop(): void {
    this.departed = true
    this.traceTimer?.cancel()
  }

  /**
   * Announces this server's departure and waits briefly for a peer to hold it. `others` is undefined when no peer is
   * linked.
   */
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
