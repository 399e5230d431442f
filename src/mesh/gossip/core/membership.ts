import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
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

interface ServerRecord {
  sign: Heartbeat
  status: ServerStatus
  history: ArrivalHistory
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

/** A tick that is later than planned by more than this counts as a local stall. */
const LAG_TOLERANCE_MS = 50
/** Dead and departed servers are forgotten after this; their member cells remain until they are retired. */
export const FORGET_AFTER_MS = 24 * 60 * 60 * 1000
/** A broken link is stronger evidence than silence, so it shortens the acceptable pause by this fraction. */
const BROKEN_LINK_HEAD_START = 0.5

/**
 * Tracks which servers are alive, from monotonic heartbeats of the form (incarnation, starts, beat). Only a strictly
 * greater heartbeat counts, so a dead server's last heartbeat never revives it when another server forwards it
 * (memberlist 311, 312). Pure: the caller supplies monotonic time.
 */
export class Membership {
  private readonly records = new Map<string, ServerRecord>()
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

  /** Advances this server's heartbeat, and returns it with the latest heartbeats of all alive or suspect servers. */
  beat(): Heartbeat[] {
    this.own = { ...this.own, beat: this.own.beat + 1 }
    const signs = [this.own]
    for (const record of this.records.values()) {
      if (record.status === 'alive' || record.status === 'suspect') signs.push(record.sign)
    }
    return signs
  }

  status(server: string): ServerStatus {
    return server === this.own.server ? 'alive' : (this.records.get(server)?.status ?? 'unknown')
  }

  /** Undefined for this server, and for one that has not been heard. */
  detail(server: string, nowMs: number): StatusDetail | undefined {
    const record = this.records.get(server)
    if (!record) return undefined
    const { flaps, heardMs, linkEnd, sinceMs, status } = record
    const link = linkEnd === undefined || status === 'left' ? '' : `; its link closed: ${linkEnd}`
    return { reason: REASONS[status] + link, forMs: nowMs - sinceMs, silentMs: nowMs - heardMs, flaps }
  }

  /** Whether some server has missed a heartbeat but is not yet declared dead. */
  isAnyLate(nowMs: number): boolean {
    for (const { history, status } of this.records.values()) {
      const isJudged = status === 'alive' || status === 'suspect'
      if (isJudged && history.silenceMs(nowMs) > this.options.intervalMs + this.options.acceptablePauseMs)
        return true
    }
    return false
  }

  /** The replica that a server was last seen to write as. */
  replicaOf(server: string): ReplicaId | undefined {
    return server === this.own.server ? this.own.replica : this.records.get(server)?.sign.replica
  }

  servers(): IterableIterator<string> {
    return this.records.keys()
  }

  phi(server: string, nowMs: number): number {
    return this.records.get(server)?.history.phi(nowMs) ?? 0
  }

  /**
   * Records a new link. If the server was dead or had left, this may be a new process with the same start count,
   * because a full disk cannot persist the count.
   */
  linked(server: string): void {
    const record = this.records.get(server)
    if (record?.status === 'left' || record?.status === 'dead') record.isLinkedAgain = true
  }

  /** `isDirect` means that the heartbeat came from its own server and was not forwarded. */
  hear(sign: Heartbeat, nowMs: number, isDirect = false): void {
    if (serverOfReplica(sign.replica) !== sign.server) return
    if (sign.server === this.own.server) {
      const isLater = incarnationOfReplica(sign.replica) > incarnationOfReplica(this.own.replica)
      if (isLater && (!this.rival || isNewer(sign, this.rival))) this.rival = sign
      return
    }
    const record = this.records.get(sign.server)
    if (!record) {
      // Reserve one slot for this server's own heartbeat, because peers refuse a message with more than
      // `MAX_SERVERS`.
      if (this.records.size >= MAX_SERVERS - 1 && !this.forgetOldest()) return
      const history = new ArrivalHistory(nowMs, this.options)
      const added: ServerRecord = {
        sign,
        status: 'unknown',
        history,
        changedMs: nowMs,
        isLinkedAgain: false,
        sinceMs: nowMs,
        heardMs: nowMs,
        flaps: 0,
        linkEnd: undefined,
      }
      this.records.set(sign.server, added)
      this.move(added, 'alive', nowMs)
      return
    }
    const isNews = isNewer(sign, record.sign)
    const isSameStart = sign.replica === record.sign.replica && sign.starts === record.sign.starts
    const isBack = isDirect && record.isLinkedAgain && isSameStart && (!isNews || record.status === 'left')
    if (!isNews && !isBack) return
    // If this same process has announced that it left, its later heartbeats were merely still in flight.
    const restarted = !isSameStart || isBack
    if (record.status === 'left' && !restarted) return
    record.isLinkedAgain = false
    if (!restarted && record.status !== 'alive') record.flaps += 1
    record.heardMs = nowMs
    record.linkEnd = undefined
    record.sign = sign
    const silentMs = nowMs - record.changedMs
    record.changedMs = nowMs
    if (restarted) record.history = new ArrivalHistory(nowMs, this.options)
    else record.history.heard(nowMs)
    this.move(record, 'alive', nowMs, silentMs)
  }

  /** Records a broken link, which makes the detector suspect the server sooner. */
  linkBroken(server: string, reason?: string): void {
    const record = this.records.get(server)
    if (!record) return
    record.linkEnd = reason
    const lessPatienceMs = this.options.acceptablePauseMs * BROKEN_LINK_HEAD_START
    record.history.hasten(lessPatienceMs)
  }

  left(server: string, nowMs: number): void {
    const record = this.records.get(server)
    if (record) this.move(record, 'left', nowMs)
  }

  /** Re-evaluates every server's status. `nextTickMs` is when the caller plans to call again. */
  tick(nowMs: number, nextTickMs: number): void {
    const lagMs = this.plannedTickMs === undefined ? 0 : nowMs - this.plannedTickMs
    this.plannedTickMs = nextTickMs
    for (const [server, record] of this.records) {
      if (lagMs > LAG_TOLERANCE_MS) record.history.forgive(lagMs, nowMs)
      if (record.status === 'left' || record.status === 'dead') {
        if (nowMs - record.changedMs > FORGET_AFTER_MS) this.records.delete(server)
        continue
      }
      const phi = record.history.phi(nowMs)
      if (phi >= this.options.deadPhi) this.move(record, 'dead', nowMs)
      else if (phi >= this.options.suspectPhi) this.move(record, 'suspect', nowMs)
    }
  }

  /** Makes space for a server that is there by forgetting the one that has been gone for the longest time. */
  private forgetOldest(): boolean {
    let oldest: ServerRecord | undefined
    for (const record of this.records.values()) {
      if (record.status !== 'left' && record.status !== 'dead') continue
      if (oldest === undefined || record.changedMs < oldest.changedMs) oldest = record
    }
    return oldest !== undefined && this.records.delete(oldest.sign.server)
  }

  private move(
    record: ServerRecord,
    after: ServerStatus,
    nowMs: number,
    lastedMs: number = nowMs - record.changedMs,
  ): void {
    const before = record.status
    if (before === after) return
    record.status = after
    record.sinceMs = nowMs
    record.changedMs = nowMs
    this.onChange({ server: record.sign.server, before, after, lastedMs })
  }
}

/** Whether `sign` is strictly later than `than`, for two heartbeats of the same server. */
export function isNewer(sign: Heartbeat, than: Heartbeat): boolean {
  const incarnation = incarnationOfReplica(sign.replica)
  const other = incarnationOfReplica(than.replica)
  if (incarnation !== other) return incarnation > other
  return sign.starts !== than.starts ? sign.starts > than.starts : sign.beat > than.beat
}
