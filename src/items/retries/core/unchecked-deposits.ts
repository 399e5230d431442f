import type { ReplicaId } from '../../../base/model/identity.js'
import { addQuantities } from '../../../state/model/quantity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { ItemPlace } from '../../withdrawals/core/effects.js'
import type { CheckAnswer } from './check-messages.js'

/**
 * A server that is in reach answers late if its disk is slow, which is just when it may hold a rival. It gets this long
 * once the deposits have their number, and this server's own disk gets as long to give them one.
 */
export const CHECK_LIMIT_MS = 30_000
/** A server that has fallen silent may only be frozen, so it stays in reach for this long after the failure detector has given it up. */
export const SILENCE_GRACE_MS = 5_000
/** While nobody wants the items, a check gathers deposits for this long. Each server to ask prolongs that, which bounds the messages. */
const GATHER_MS = 250
const GATHER_MS_PER_SERVER = 50
/** A check begins no sooner after one that is still under way. */
const CHECKS_APART_MS = 50
/** A request is repeated after as long as its check has taken so far, within these bounds. */
const ASK_AGAIN_MS = { least: 2, most: 250 } as const

/** Some deposits, summed by item, that are released together. */
export interface Check {
  readonly amounts: Map<string, ItemPlace & { amount: Quantity }>
  /** When it gathers no more deposits, and begins. */
  beginsAtMs: number
  /** When it ends although answers are missing. */
  endsAtMs: number
  /** The sequence number that covers the deposits, once they have one. */
  number: number | undefined
  /** The first answer of each server that has seen them. */
  readonly answers: Map<string, CheckAnswer>
}

export interface UncheckedDepositsPorts {
  /** The other servers that are in reach now. */
  servers(): readonly string[]
  hasWritesUpTo(replica: ReplicaId, number: number): boolean
}

/** What the driver has to do now. */
export interface CheckSteps {
  /** It has just begun, and needs its number. */
  readonly begun: Check | undefined
  readonly ended: readonly Check[]
  readonly toAsk: readonly string[]
  /** When `advance` is due again, unless there is nothing left. */
  readonly nextAtMs: number | undefined
}

/**
 * Decides when the deposits that one replica has made under operation ids can be told from duplicates: once every server in
 * reach has seen them, and what those servers had written by then has arrived here. Any rival is known at that point,
 * and no other can arise (invariant W29).
 */
export class UncheckedDeposits {
  private gathering: Check | undefined
  /** Oldest first. `CHECK_LIMIT_MS` and `CHECKS_APART_MS` bound them. */
  private running: Check[] = []
  private askAtMs = 0
  private advancedAtMs = 0

  constructor(private readonly ports: UncheckedDepositsPorts) {}

  get isEmpty(): boolean {
    return this.gathering === undefined && this.running.length === 0
  }

  /** Returns whether the deposit needs a check, which it does not if there is nobody to ask. */
  add(place: ItemPlace, amount: Quantity, nowMs: number): boolean {
    if (!this.gathering) {
      const { length } = this.ports.servers()
      if (length === 0) return false
      const beginsAtMs = nowMs + GATHER_MS + GATHER_MS_PER_SERVER * length
      this.gathering = {
        amounts: new Map(),
        beginsAtMs,
        endsAtMs: Number.POSITIVE_INFINITY,
        number: undefined,
        answers: new Map(),
      }
    }
    const key = `${place.storage}\n${place.item}`
    const sum = this.gathering.amounts.get(key)
    if (sum) sum.amount = addQuantities(sum.amount, amount)
    else this.gathering.amounts.set(key, { ...place, amount })
    return true
  }

  /** Somebody wants the items. Returns whether that makes `advance` due sooner. */
  hurry(nowMs: number): boolean {
    const last = this.running.at(-1)
    const earliestMs = last ? Math.max(nowMs, last.beginsAtMs + CHECKS_APART_MS) : nowMs
    if (!this.gathering || this.gathering.beginsAtMs <= earliestMs) return false
    this.gathering.beginsAtMs = earliestMs
    return true
  }

  numbered(check: Check, number: number, nowMs: number): void {
    check.number = number
    check.endsAtMs = nowMs + CHECK_LIMIT_MS
    this.askAtMs = 0
  }

  answered(server: string, answer: CheckAnswer): void {
    for (const { answers, number } of this.running)
      if (number !== undefined && answer.seen >= number && !answers.has(server)) answers.set(server, answer)
  }

  advance(nowMs: number): CheckSteps {
    const begun = this.begin(nowMs)
    // After a stall of this process, the answers may be waiting unread, so that time does not count against the others.
    const stalledMs = nowMs - this.advancedAtMs - 2 * ASK_AGAIN_MS.most
    for (const check of this.running) if (check !== begun && stalledMs > 0) check.endsAtMs += stalledMs
    this.advancedAtMs = nowMs
    const servers = this.running.length > 0 ? this.ports.servers() : []
    const ended = this.running.filter((check) => nowMs >= check.endsAtMs || this.isAnswered(check, servers))
    this.running = this.running.filter((check) => !ended.includes(check))
    const newest = this.running.at(-1)
    if (!newest) return { begun, ended, toAsk: [], nextAtMs: this.gathering?.beginsAtMs }

    let toAsk: string[] = []
    if (nowMs >= this.askAtMs) {
      const { least, most } = ASK_AGAIN_MS
      this.askAtMs = nowMs + Math.min(most, Math.max(least, nowMs - newest.beginsAtMs))
      toAsk = servers.filter((server) =>
        this.running.some(({ answers, number }) => number !== undefined && !answers.has(server)),
      )
    }
    const nextAtMs = Math.min(this.askAtMs, this.gathering?.beginsAtMs ?? Number.POSITIVE_INFINITY)
    return { begun, ended, toAsk, nextAtMs }
  }

  /** Gives up all checks, and returns them. */
  abandon(): Check[] {
    const checks = this.gathering ? [...this.running, this.gathering] : this.running
    this.running = []
    this.gathering = undefined
    return checks
  }

  private begin(nowMs: number): Check | undefined {
    const check = this.gathering
    if (!check || nowMs < check.beginsAtMs) return undefined
    check.beginsAtMs = nowMs
    check.endsAtMs = nowMs + CHECK_LIMIT_MS
    this.gathering = undefined
    this.running.push(check)
    return check
  }

  private isAnswered({ answers }: Check, servers: readonly string[]): boolean {
    return servers.every((server) => {
      const answer = answers.get(server)
      return answer !== undefined && this.ports.hasWritesUpTo(answer.replica, answer.written)
    })
  }
}
