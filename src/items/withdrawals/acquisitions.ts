import { AbortedError, OverloadedError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Scheduler, Timer } from '../../base/ports/environment.js'
import { armLimit, type Limit } from '../../base/util/deadline.js'
import { subtractQuantities } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import { MAX_CLAIMS } from './core/claims.js'
import type { Settlement } from './core/settlement.js'
import type { Rationer } from './rationer.js'

/** The rights that one asynchronous call wants before it writes. */
export interface RightsWanted {
  readonly items: readonly { readonly entry: EntryRow; readonly amount: Quantity }[]
  /** The call can use fewer than the amounts. */
  readonly acceptsFewer: boolean
  /** The call waits for its whole timeout even if the missing rights are out of reach, since their holder may return. */
  readonly waitsForUnreachable?: boolean
  /** The key of the scope whose unsaved insertion the call may spend. */
  readonly spender?: string | undefined
  /** Set if the caller is a machine. It ranks as a poller, and does not wait for an item that is dealt. */
  readonly rationer?: Rationer | undefined
}

/** How long a call goes on waiting for a holder that has gone out of reach, as it does while a frozen hub is replaced. */
const REROUTE_MS = 3_000

interface Acquisition {
  readonly wanted: RightsWanted
  /** The quantity of each item when the call began. */
  readonly seen: readonly Quantity[]
  /** How many of the missing rights were out of reach when the call began. */
  readonly unreachable: bigint
  /** Set once more rights have gone out of reach. */
  rerouting?: { readonly timer: Timer; isOver: boolean }
  /** Releases the claims and runs the caller's write, or rejects with the error. */
  readonly end: (error?: Error) => void
}

export interface AcquisitionPorts {
  readonly scheduler: Scheduler
  /** The time by which the core goes. */
  readonly nowMs: () => number
  readonly rightsOf: (entry: EntryRow) => ReadonlyMap<ReplicaId, Quantity>
  /** The present core, which is replaced when the server takes a new incarnation. */
  readonly settlement: () => Settlement
  /** Whether a donor is out of reach because it has said that it cannot write. No other route would help then. */
  readonly hasRefused: (donor: ReplicaId) => boolean
  /** Claims were added or released, so the core has work to do. */
  readonly claimsChanged: () => void
}

/** The asynchronous calls of one partition that wait until this server holds the rights they need. */
export class Acquisitions {
  /** A call is removed when its rights come or its time is up. `MAX_CLAIMS` bounds them. */
  private readonly waiting = new Map<number, Acquisition>()
  private lastOwner = 0

  constructor(private readonly ports: AcquisitionPorts) {}

  /**
   * Borrows rights, and calls `write` once they are here, once no reachable server has more to give, or once the time
   * is up. `write` runs synchronously at that moment, so no other caller or server can get the rights in between. It
   * has to cope with fewer rights than were wanted.
   * @throws AbortedError, OverloadedError or NotRunningError before `write` was called, and what `write` throws
   */
  acquire<Result>(wanted: RightsWanted, limit: Limit, write: () => Result): Promise<Result> {
    return new Promise((resolve, reject) => {
      const aborted = () => new AbortedError('the signal fired while rights were borrowed; nothing was taken')
      if (limit.signal?.aborted) throw aborted()
      // A machine that has to wait makes its hunger known now, so that its server can leave a standing claim.
      for (const { amount, entry } of wanted.items) wanted.rationer?.allowance(entry, amount, 'any')
      this.hastenSaves(wanted)
      if (limit.timeoutMs === 0 || this.isOver(wanted)) return resolve(write())
      const { claimsChanged, scheduler } = this.ports
      const settlement = this.ports.settlement()
      if (!settlement.claims.hasRoom(wanted.items.length))
        throw new OverloadedError(
          `calls already wait for the rights to ${MAX_CLAIMS} items; try again shortly`,
        )

      const owner = ++this.lastOwner
      const end = (error?: Error) => {
        disarm()
        this.waiting.get(owner)?.rerouting?.timer.cancel()
        this.waiting.delete(owner)
        for (const { entry } of wanted.items) settlement.release(entry, owner)
        claimsChanged()
        if (error) return reject(error)
        try {
          resolve(write())
        } catch (refusal) {
          reject(refusal)
        }
      }
      const disarm = armLimit(scheduler, limit, (why) => end(why === 'aborted' ? aborted() : undefined))
      const seen = wanted.items.map(({ entry }) =>
        settlement.entries.total(settlement.entries.current(entry)),
      )
      this.waiting.set(owner, { wanted, seen, end, unreachable: this.unreachable(wanted) })
      const { acceptsFewer, rationer } = wanted
      for (const { amount, entry } of wanted.items)
        settlement.claim(entry, owner, { amount, acceptsFewer, isMachine: rationer !== undefined })
      claimsChanged()
    })
  }

  /** The core has looked at an item that this owner claims. */
  review(owner: number): void {
    const acquisition = this.waiting.get(owner)
    if (!acquisition || !this.isOver(acquisition.wanted, acquisition.seen)) return
    const hasLostReach = this.unreachable(acquisition.wanted) > acquisition.unreachable
    if (!hasLostReach || acquisition.rerouting?.isOver) acquisition.end()
    else
      acquisition.rerouting ??= {
        isOver: false,
        timer: this.ports.scheduler.after(REROUTE_MS, () => {
          acquisition.rerouting!.isOver = true
          this.review(owner)
        }),
      }
  }

  rejectAll(error: Error): void {
    for (const { end } of [...this.waiting.values()]) end(error)
  }

  /** Even a call that does not wait has those saves tried, so that its caller's next attempt can succeed. */
  private hastenSaves({ items, rationer, spender }: RightsWanted): void {
    const settlement = this.ports.settlement()
    for (const { amount, entry } of items)
      if (settlement.withheld.from(entry, spender) > 0)
        settlement.withheld.hasten(
          entry,
          subtractQuantities(amount, settlement.spendable(entry, spender)),
          !rationer,
          spender,
        )
  }

  private unreachable({ items, spender }: RightsWanted): bigint {
    const settlement = this.ports.settlement()
    return items.reduce((sum, { amount, entry: claimed }) => {
      const entry = settlement.entries.current(claimed)
      if (settlement.spendable(entry, spender) >= amount) return sum
      let beyond = BigInt(settlement.entries.total(entry)) - BigInt(settlement.withinReach(entry))
      for (const [donor, held] of beyond > 0n ? this.ports.rightsOf(entry) : [])
        if (held > 0 && this.ports.hasRefused(donor)) beyond -= BigInt(held)
      return beyond > 0n ? sum + beyond : sum
    }, 0n)
  }

  /** Whether further waiting cannot improve the outcome. */
  private isOver(
    { acceptsFewer, items, rationer, spender, waitsForUnreachable }: RightsWanted,
    seen?: readonly Quantity[],
  ): boolean {
    const settlement = this.ports.settlement()
    let isComplete = true
    for (const [index, { amount, entry: claimed }] of items.entries()) {
      const entry = settlement.entries.current(claimed)
      const held = settlement.spendable(entry, spender)
      if (held >= amount || rationer?.isDealt(entry)) continue
      if (acceptsFewer && !isComplete) continue
      const { amount: unsaved, failing } = settlement.unsaved(entry, spender, this.ports.nowMs())
      if (waitsForUnreachable)
        return (
          !acceptsFewer &&
          failing > 0 &&
          subtractQuantities(settlement.entries.total(entry), failing) < amount
        )
      // Beside a hopper the newest items are always unsaved, so a take waits only for as many as it has first seen.
      if (acceptsFewer && unsaved > 0 && seen && held >= subtractQuantities(seen[index]!, failing)) continue
      // The move of items to their new name may arrive before the rename itself, and they then seem to be gone.
      if (seen && settlement.entries.total(entry) < seen[index]! && !settlement.knowsNames) {
        isComplete = false
        continue
      }
      const withinReach = subtractQuantities(settlement.withinReach(entry), failing)
      if (!acceptsFewer && withinReach < amount) return true
      if (withinReach > 0 && held < withinReach) isComplete = false
    }
    return isComplete
  }
}
