import { AbortedError, OverloadedError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { armLimit, type Limit } from '../../base/util/deadline.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import { MAX_CLAIMS } from './core/claims.js'
import type { Settlement } from './core/settlement.js'

/** The rights that one asynchronous call wants before it writes. */
export interface RightsWanted {
  readonly items: readonly { readonly entry: EntryRow; readonly amount: Quantity }[]
  /** The call can use fewer than the amounts. */
  readonly acceptsFewer: boolean
  /** The call waits for its whole timeout even if the missing rights are out of reach, since their holder may return. */
  readonly waitsForUnreachable?: boolean
}

interface Acquisition {
  readonly wanted: RightsWanted
  /** Releases the claims and runs the caller's write, or rejects with the error. */
  readonly end: (error?: Error) => void
}

export interface AcquisitionPorts {
  readonly scheduler: Scheduler
  /** The present core, which is replaced when the server takes a new incarnation. */
  readonly settlement: () => Settlement
  /** Claims were added or released, so the core has work to do. */
  readonly claimsChanged: () => void
}

/** The asynchronous calls of one partition that wait until this server holds the rights they need. */
export class Acquisitions {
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
      this.waiting.set(owner, { wanted, end })
      for (const { amount, entry } of wanted.items)
        settlement.claim(entry, owner, { amount, acceptsFewer: wanted.acceptsFewer })
      claimsChanged()
    })
  }

  /** The core has looked at an item that this owner claims. */
  review(owner: number): void {
    const acquisition = this.waiting.get(owner)
    if (acquisition && this.isOver(acquisition.wanted)) acquisition.end()
  }

  rejectAll(error: Error): void {
    for (const { end } of [...this.waiting.values()]) end(error)
  }

  /** Whether further waiting cannot improve the outcome. */
  private isOver({ acceptsFewer, items, waitsForUnreachable }: RightsWanted): boolean {
    const settlement = this.ports.settlement()
    let isComplete = true
    for (const { amount, entry: claimed } of items) {
      const entry = settlement.entries.current(claimed)
      const held = settlement.spendable(entry)
      if (held >= amount) continue
      if (waitsForUnreachable) return false
      const withinReach = settlement.withinReach(entry)
      if (!acceptsFewer && withinReach < amount) return true
      if (withinReach > 0 && held < withinReach) isComplete = false
    }
    return isComplete
  }
}
