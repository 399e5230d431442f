import type { ReplicaId } from '../../../../base/model/identity.js'
import { subtractQuantities } from '../../../../state/model/quantity.js'
import type { EntryRow } from '../../../../state/model/rows.js'
import type { Appetite, BorrowAsk } from '../effects.js'
import type { Hand, Turn } from './dealer.js'
import { MAX_LEVEL, REMEMBERED_MS } from './machine.js'
import type { RationingPorts } from './rationing-ports.js'
import { SERVED_MS } from './suppliers.js'

interface StandingClaim extends Turn {
  ask: BorrowAsk
  appetite: Appetite
  renewedMs: number
  untilMs: number
}

/** A claimant's part in a deal. */
export interface ClaimHand extends Hand {
  readonly floor: number
  readonly grant: (amount: number) => void
}

/** A claimant is topped up only once it lacks this part of its level, since a grant costs the same whatever its amount. */
const TOP_UP_PART = 0.25

/** The claims that the machines of other servers have left here for one item. */
export class StandingClaims {
  /** At most one for each replica. `expire` removes it once it has not been renewed in time. */
  private readonly all = new Map<ReplicaId, StandingClaim>()

  constructor(
    private readonly ports: RationingPorts,
    private readonly entry: EntryRow,
  ) {}

  get size(): number {
    return this.all.size
  }

  /** The sum of their levels. */
  get level(): number {
    let sum = 0
    for (const { appetite } of this.all.values()) sum += appetite.level
    return sum
  }

  /** The least of their floors, or `MAX_LEVEL` if there is no claim. */
  get floor(): number {
    let least = MAX_LEVEL
    for (const { appetite } of this.all.values()) least = Math.min(least, appetite.floor)
    return least
  }

  /** Places or renews a claim. A level of 0 withdraws it. */
  put(from: ReplicaId, ask: BorrowAsk, appetite: Appetite, nowMs: number): void {
    const renewal = { ask, appetite, renewedMs: nowMs, untilMs: nowMs + REMEMBERED_MS }
    if (appetite.level === 0) this.all.delete(from)
    else this.all.set(from, Object.assign(this.all.get(from) ?? { served: 0, credit: 0 }, renewal))
  }

  /** Amid plenty a claimant lives on its reserve again, and its claim would never be served and so run out. */
  expire(isPlentiful: boolean, nowMs: number): void {
    for (const [from, { renewedMs, untilMs }] of this.all)
      if (untilMs <= nowMs || (isPlentiful && nowMs - renewedMs > SERVED_MS)) this.all.delete(from)
  }

  /** A claimant's unspent rights are in the cells, so one that is blocked or dead stops at its level without any message. */
  hands(nowMs: number): ClaimHand[] {
    const { entry, ports } = this
    const { own, table } = ports.partition
    const rights = ports.partition.rightsOf(entry)
    const hands: ClaimHand[] = []
    for (const [to, claim] of this.all) {
      if (claim.untilMs <= nowMs || !ports.reachable().has(to)) continue
      const { batch, floor, level, unsaved = 0, weight } = claim.appetite
      const underWay = subtractQuantities(own.grantedTotal(entry, to), table.ownGrantTo(entry, to))
      const held = Math.max(0, Number(rights.get(to) ?? 0) + Number(underWay) - unsaved)
      const isStocked = level - held < TOP_UP_PART * level && held % batch === 0
      const room = isStocked ? 0 : Math.min(level - held, Number(ports.owed(entry, to, claim.ask)))
      const grant = (amount: number) => {
        claim.untilMs = Math.min(claim.untilMs, nowMs + SERVED_MS)
        ports.grant(entry, to, claim.ask, amount)
      }
      hands.push({ turn: claim, weight, batch, floor, held, room, grant })
    }
    return hands
  }
}
