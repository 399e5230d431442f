import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { intern } from '../../../base/util/intern.js'
import { ArrivalHistory, type FailureDetectorOptions } from './failure-detector.js'
import { type Heartbeat, MAX_SERVERS } from './messages.js'

/**
 * What this server thinks of another. 'alive': its heartbeats arrive. 'suspect': they are late. 'dead': they
 * stopped. 'left': it departed on purpose. 'unknown': none arrived since this node started.
 */
export type ServerStatus = 'alive' | 'suspect' | 'dead' | 'left' | 'unknown'

/** A change that the application gets as SERVER_JOIN or SERVER_LEAVE, or that is only logged. */
export interface StatusChange {
  readonly server: string
  readonly before: ServerStatus
  readonly after: ServerStatus
  /** How long the former status had lasted, or the last sign of life had been ago. */
  readonly lastedMs: number
}

/** Why a server has its status, and since when. */
export interface StatusDetail {
  readonly reason: string
  /** How long it has had that status. */
  readonly forMs: number
  /** How long ago its last heartbeat came. */
  readonly silentMs: number
  /** How often it was suspect or dead, and then alive again without a restart. */
  readonly flaps: number
}

/** What a hub tells its edges of one process of a server. */
export interface Verdict {
  readonly replica: ReplicaId
  readonly starts: number
  readonly status: Exclude<ServerStatus, 'unknown'>
}

interface ServerRecord {
  sign: Heartbeat
  status: ServerStatus
  /** Undefined while this server knows of the other only by a verdict. */
  history: ArrivalHistory | undefined
  /** The linked server that delivered the newest heartbeat first. */
  via: string | undefined
  /** The verdict of the hub that feeds this server. */
  hearsay: Verdict['status'] | undefined
  /** When the sign or the status last changed. The record of a dead server is dropped some time after. */
  changedMs: number
  /** The server was dead or had left, and a new link to it has opened since. */
  isLinkedAgain: boolean
  sinceMs: number
  heardMs: number
  flaps: number
  /** Why its link closed, until its next heartbeat. */
  linkEnd: string | undefined
}

export const REASONS: Readonly<Record<ServerStatus, string>> = {
  alive: 'its heartbeats arrive',
  suspect: 'its heartbeats are late',
  dead: 'its heartbeats have stopped',
  left: 'it shut down cleanly',
  unknown: 'no heartbeat since this server started',
}

/**
 * A server that has really left falls silent within this time. If its link or the feeder still says that it is alive, the
 * report of its departure was about an earlier run. Two runs look alike when a full disk could not count the start.
 */
const DISPUTED_DEPARTURE_MS = 10_000
/** No process runs for so many beats, and counting on from a higher one could leave the safe integers. */
const MAX_ECHOED_BEAT = 2 ** 48
/** A tick that is later than planned by more than this counts as a local stall. */
const LAG_TOLERANCE_MS = 50
/** Dead and departed servers are forgotten after this; their member cells remain until they are retired. */
export const FORGET_AFTER_MS = 24 * 60 * 60 * 1000
const FORGET_EVERY_MS = 60_000
/** A broken link is stronger evidence than silence, so it shortens the acceptable pause by this fraction. */
const BROKEN_LINK_HEAD_START = 0.5

/**
 * Tracks which servers are alive, from monotonic heartbeats of the form (incarnation, starts, beat). Only a strictly
 * greater heartbeat counts, so a dead server's last heartbeat never revives it when another server forwards it
 * (memberlist 311, 312). An edge gets few heartbeats, and relies on the verdicts of its hub for the other servers.
 * Pure: the caller supplies monotonic time.
 */
export class Membership {
  /**
   * At most `MAX_SERVERS`, beyond which live servers count as unknown. A record is removed a day after its server was last
   * heard, or when a new server needs the place.
   */
  private readonly records = new Map<string, ServerRecord>()
  /** The records whose verdict has changed since `takeChangedVerdicts`. That call empties it. */
  private readonly changed = new Set<ServerRecord>()
  /**
   * The records that time alone may change. An edge knows nearly all others by verdicts, which need no watching. A record
   * is removed at the first heartbeat after its server is gone, or once only verdicts concern it.
   */
  private readonly watched = new Set<ServerRecord>()
  private forgottenMs = Number.NEGATIVE_INFINITY
  private own: Heartbeat
  /** The newest heartbeat of a later incarnation of this server. */
  rival: Heartbeat | undefined
  private plannedTickMs: number | undefined

  constructor(
    replica: ReplicaId,
    starts: number,
    private readonly options: FailureDetectorOptions,
    private readonly onChange: (change: StatusChange) => void,
  ) {
    this.own = { server: serverOfReplica(replica), replica, starts, beat: 1 }
  }

  /**
   * `starts` must match the journal, or heartbeats after the next restart would look older than the current ones.
   */
  changeIncarnation(replica: ReplicaId, starts: number): void {
    this.own = { ...this.own, replica, starts, beat: this.own.beat + 1 }
  }

  /** Advances this server's heartbeat. */
  beat(): Heartbeat {
    this.own = { ...this.own, beat: this.own.beat + 1 }
    return this.own
  }

  /** The latest heartbeats of all alive or suspect servers, or of some, each with the linked server that delivered it. */
  heard(only?: Iterable<string>): { readonly sign: Heartbeat; readonly via: string }[] {
    const heard = []
    const records = only
      ? [...only].flatMap((server) => this.records.get(server) ?? [])
      : this.records.values()
    for (const { history, sign, status, via } of records)
      if (history && isHeard(status)) heard.push({ sign, via: via ?? sign.server })
    return heard
  }

  /** The latest heartbeat of another server, while that server is heard. */
  signOf(server: string): Heartbeat | undefined {
    const record = this.records.get(server)
    return record?.history && isHeard(record.status) ? record.sign : undefined
  }

  viaOf(server: string): string | undefined {
    return this.records.get(server)?.via
  }

  /** Whether the server is alive or merely suspect. */
  isHeard(server: string): boolean {
    return isHeard(this.status(server))
  }

  /** Whether the server was declared dead, and has not linked again since. */
  isSilent(server: string): boolean {
    const record = this.records.get(server)
    return record?.status === 'dead' && !record.isLinkedAgain
  }

  /** Whether the server was declared dead within the last `withinMs` for its silence alone, with no sign that its process has ended. */
  hasJustFallenSilent(server: string, withinMs: number, nowMs: number): boolean {
    const record = this.records.get(server)
    return record?.status === 'dead' && record.linkEnd === undefined && nowMs - record.sinceMs < withinMs
  }

  verdicts(): Verdict[] {
    return [...this.records.values()].map(verdictOf)
  }

  takeChangedVerdicts(): Verdict[] {
    const verdicts = [...this.changed].map(verdictOf)
    this.changed.clear()
    return verdicts
  }

  /** Takes over the feeder's verdicts. With `isAll`, they replace every earlier one. */
  adopt(verdicts: readonly Verdict[], isAll: boolean, nowMs: number): void {
    const told = verdicts.map((verdict) => this.adoptOne(verdict, nowMs))
    if (isAll) this.forgetVerdicts(nowMs, new Set(told))
  }

  /** Servers that were known only by a verdict count as dead from now on. */
  forgetVerdicts(nowMs: number, except?: ReadonlySet<unknown>): void {
    for (const record of this.records.values()) {
      if (record.hearsay === undefined || except?.has(record)) continue
      this.setHearsay(record, undefined, nowMs)
      this.judge(record, nowMs)
    }
  }

  /** That run of a server shuts down. The report means nothing once a later run has been heard. */
  left({ replica, starts }: Pick<Heartbeat, 'replica' | 'starts'>, nowMs: number): void {
    const record = this.records.get(serverOfReplica(replica))
    if (record?.sign.replica === replica && record.sign.starts === starts) this.move(record, 'left', nowMs)
  }

  status(server: string): ServerStatus {
    return server === this.own.server ? 'alive' : (this.records.get(server)?.status ?? 'unknown')
  }

  /** Undefined for this server, and for one that has not been heard. */
  detail(server: string, nowMs: number): StatusDetail | undefined {
    const record = this.records.get(server)
    if (!record) return undefined
    const { flaps, hearsay, linkEnd, sinceMs, status } = record
    // The feeder would have reported a silence.
    const heardMs = hearsay === 'alive' && !record.history ? nowMs : record.heardMs
    const link = linkEnd === undefined || status === 'left' ? '' : `; its link closed: ${linkEnd}`
    return { reason: REASONS[status] + link, forMs: nowMs - sinceMs, silentMs: nowMs - heardMs, flaps }
  }

  /** Whether some server has missed a heartbeat but is not yet declared dead. */
  isAnyLate(nowMs: number): boolean {
    for (const { history, status } of this.watched) {
      if (history === undefined || !isHeard(status)) continue
      if (history.silenceMs(nowMs) > this.options.intervalMs + this.options.acceptablePauseMs) return true
    }
    return false
  }

  /** The replica that a server was last seen to write as. */
  replicaOf(server: string): ReplicaId | undefined {
    return server === this.own.server ? this.own.replica : this.records.get(server)?.sign.replica
  }

  /** How often that replica of another server had started when it was last seen. */
  startsOf(server: string): number | undefined {
    return this.records.get(server)?.sign.starts
  }

  servers(): IterableIterator<string> {
    return this.records.keys()
  }

  phi(server: string, nowMs: number): number {
    return this.records.get(server)?.history?.phi(nowMs) ?? 0
  }

  /**
   * Records a new link. If the server was dead or had left, this may be a new process with the same start count,
   * because a full disk cannot persist the count.
   */
  linked(server: string): void {
    const record = this.records.get(server)
    if (record?.status === 'left' || record?.status === 'dead') record.isLinkedAgain = true
  }

  /** `via` is the linked server that delivered the heartbeat. */
  hear(sign: Heartbeat, nowMs: number, via?: string): void {
    if (serverOfReplica(sign.replica) !== sign.server) return
    if (sign.server === this.own.server) {
      this.hearEcho(sign)
      return
    }
    const record = this.records.get(sign.server)
    if (!record) {
      const added = this.add(sign, nowMs)
      if (added === undefined) return
      added.history = new ArrivalHistory(nowMs, this.options)
      added.via = via
      this.watched.add(added)
      this.move(added, 'alive', nowMs)
      return
    }
    const isDirect = via === sign.server
    const isNews = isNewer(sign, record.sign)
    const isSameStart = sign.replica === record.sign.replica && sign.starts === record.sign.starts
    const isBack = isDirect && record.isLinkedAgain && isSameStart && (!isNews || record.status === 'left')
    if (!isNews && !isBack) return
    // If this same process has announced that it left, its later heartbeats were merely still in flight.
    const restarted = !isSameStart || isBack
    const isRefuted = isDirect && nowMs - record.sinceMs > DISPUTED_DEPARTURE_MS
    if (record.status === 'left' && !restarted && !isRefuted) return
    const silentMs = nowMs - record.changedMs
    if (restarted) this.endRun(record, nowMs)
    record.isLinkedAgain = false
    if (!restarted && record.status !== 'alive') record.flaps += 1
    record.heardMs = nowMs
    record.linkEnd = undefined
    record.sign = sign
    record.via = via
    record.changedMs = nowMs
    if (restarted) {
      record.hearsay = undefined
      this.changed.add(record)
    }
    if (restarted || !record.history) record.history = new ArrivalHistory(nowMs, this.options)
    else record.history.heard(nowMs)
    this.watched.add(record)
    this.move(record, 'alive', nowMs, silentMs)
  }

  /**
   * Peers return the latest heartbeat that they have of this server. If a full disk could not count a start, that may be an earlier
   * process's with the same count. They would ignore every lower beat, and take this process for dead until it had run as long as that one.
   */
  private hearEcho(sign: Heartbeat): void {
    const { beat, replica, starts } = this.own
    if (sign.replica === replica && sign.starts === starts && sign.beat > beat && sign.beat < MAX_ECHOED_BEAT)
      this.own = { ...this.own, beat: sign.beat }
    const isLater = incarnationOfReplica(sign.replica) > incarnationOfReplica(replica)
    if (isLater && (!this.rival || isNewer(sign, this.rival))) this.rival = sign
  }

  /** Records a broken link, which makes the detector suspect the server sooner. */
  linkBroken(server: string, reason?: string): void {
    const record = this.records.get(server)
    if (!record) return
    record.linkEnd = reason
    const lessPatienceMs = this.options.acceptablePauseMs * BROKEN_LINK_HEAD_START
    record.history?.hasten(lessPatienceMs)
  }

  /** Re-evaluates every server's status. `nextTickMs` is when the caller plans to call again. */
  tick(nowMs: number, nextTickMs: number): void {
    const lagMs = this.plannedTickMs === undefined ? 0 : nowMs - this.plannedTickMs
    this.plannedTickMs = nextTickMs
    for (const record of this.watched) {
      if (lagMs > LAG_TOLERANCE_MS) record.history?.forgive(lagMs, nowMs)
      const isDisputed = record.status === 'left' && record.hearsay === 'alive'
      if (isDisputed && nowMs - record.sinceMs > DISPUTED_DEPARTURE_MS) this.move(record, 'alive', nowMs)
      if (record.history && isHeard(record.status)) this.judge(record, nowMs)
      if (!isDisputed && !(record.history && isHeard(record.status))) this.watched.delete(record)
    }
    if (nowMs - this.forgottenMs >= FORGET_EVERY_MS) this.forgetTheGone(nowMs)
  }

  private forgetTheGone(nowMs: number): void {
    this.forgottenMs = nowMs
    for (const record of this.records.values())
      if (!isHeard(record.status) && nowMs - record.changedMs > FORGET_AFTER_MS) this.forget(record)
  }

  private forget(record: ServerRecord): void {
    this.records.delete(record.sign.server)
    this.watched.delete(record)
  }

  /** A server has the better of two statuses: that by its heartbeats, and that by the feeder's verdict. */
  private judge(record: ServerRecord, nowMs: number): void {
    if (record.status === 'left') return
    const { deadPhi, suspectPhi } = this.options
    const { hearsay, history, status } = record
    const phi = history?.phi(nowMs) ?? Number.POSITIVE_INFINITY
    // Only a heartbeat improves the detector's own verdict.
    const own = phi >= deadPhi ? 'dead' : phi >= suspectPhi ? 'suspect' : status
    if (own === 'dead' && hearsay !== undefined) {
      record.history = undefined
      record.via = undefined
    }
    const isBetter = hearsay === 'alive' || (hearsay === 'suspect' && own === 'dead')
    this.move(record, isBetter ? hearsay : own, nowMs)
  }

  private adoptOne({ replica, starts, status }: Verdict, nowMs: number): ServerRecord | undefined {
    const sign = { server: serverOfReplica(replica), replica, starts, beat: 0 }
    if (sign.server === this.own.server) return undefined
    const record = this.records.get(sign.server) ?? this.add(sign, nowMs)
    if (record === undefined) return undefined
    const isSameStart = replica === record.sign.replica && starts === record.sign.starts
    if (!isSameStart && !isNewer(sign, record.sign)) return undefined
    if (!isSameStart) {
      if (isHeard(status)) this.endRun(record, nowMs)
      Object.assign(record, { sign, history: undefined, via: undefined, linkEnd: undefined })
    }
    // The feeder may not know yet that the server has left, but it does know when that server has come back.
    const isBack = !isSameStart || record.hearsay === 'left'
    this.setHearsay(record, status, nowMs)
    if (record.status === 'left') this.watched.add(record)
    if (status === 'left' || (record.status === 'left' && isBack)) this.move(record, status, nowMs)
    else this.judge(record, nowMs)
    return record
  }

  /** A later run of a server proves the end of the one before, even if the restart was too quick for the detector. */
  private endRun(record: ServerRecord, nowMs: number): void {
    if (isHeard(record.status)) this.move(record, 'dead', nowMs)
  }

  /** A feeder sends a verdict only when it changes, so a server counts as heard for as long as 'alive' has stood. */
  private setHearsay(record: ServerRecord, hearsay: ServerRecord['hearsay'], nowMs: number): void {
    if (record.hearsay === 'alive' || hearsay === 'alive') record.heardMs = nowMs
    record.hearsay = hearsay
  }

  private add(first: Heartbeat, nowMs: number): ServerRecord | undefined {
    // Reserve one slot for this server's own heartbeat, because peers refuse a message with more than `MAX_SERVERS`.
    if (this.records.size >= MAX_SERVERS - 1 && !this.forgetOldest()) return undefined
    const sign = { ...first, server: intern(first.server), replica: intern(first.replica) }
    const record: ServerRecord = {
      sign,
      status: 'unknown',
      history: undefined,
      via: undefined,
      hearsay: undefined,
      changedMs: nowMs,
      isLinkedAgain: false,
      sinceMs: nowMs,
      heardMs: nowMs,
      flaps: 0,
      linkEnd: undefined,
    }
    this.records.set(sign.server, record)
    return record
  }

  /** Makes space for a server that is there by forgetting the one that has been gone for the longest time. */
  private forgetOldest(): boolean {
    let oldest: ServerRecord | undefined
    for (const record of this.records.values()) {
      if (record.status !== 'left' && record.status !== 'dead') continue
      if (oldest === undefined || record.changedMs < oldest.changedMs) oldest = record
    }
    if (oldest) this.forget(oldest)
    return oldest !== undefined
  }

  private move(
    record: ServerRecord,
    after: ServerStatus,
    nowMs: number,
    lastedMs: number = nowMs - record.changedMs,
  ): void {
    const before = record.status
    if (before === after) return
    this.changed.add(record)
    this.watched.add(record)
    record.status = after
    record.sinceMs = nowMs
    record.changedMs = nowMs
    this.onChange({ server: record.sign.server, before, after, lastedMs })
  }
}

function isHeard(status: ServerStatus): boolean {
  return status === 'alive' || status === 'suspect'
}

function verdictOf({ sign: { replica, starts }, status }: ServerRecord): Verdict {
  return { replica, starts, status: status === 'unknown' ? 'dead' : status }
}

/** Whether `sign` is strictly later than `than`, for two heartbeats of the same server. */
export function isNewer(sign: Heartbeat, than: Heartbeat): boolean {
  if (sign.replica !== than.replica)
    return incarnationOfReplica(sign.replica) > incarnationOfReplica(than.replica)
  return sign.starts !== than.starts ? sign.starts > than.starts : sign.beat > than.beat
}
