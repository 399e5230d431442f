import { type Machine, VISIT_MS } from './machine.js'

/** A search looks at so many of the machines that have been silent longest, so that it costs the same in any factory. */
const CANDIDATES = 32
/** A name that has been silent for so many of its usual gaps may have been given up. */
const OVERDUE_GAPS = 1.5
/** A machine that has been silent for this long has missed more turns than a poll under a new name could gain it. */
const LONG_SILENCE_MS = 15_000

/**
 * Keeps a machine that changes its name from counting twice. Nothing tells such a machine from a new one, so each new name replaces
 * a machine that is silent: that one is dealt nothing more, and the new one owes its debt. If it asks again, it was another machine
 * after all, and replaces one that has been silent all that time. Names thus count separately only once they have asked in turn.
 */
export class Succession {
  /** The machines that a game has named and that are not replaced, in the order of their latest visits. `Machines` removes them. */
  private readonly named = new Set<Machine>()

  /** `appearedMs` is set if the machine is new or was replaced, to the time at which the new name appeared. */
  asked(machine: Machine, appearedMs: number | undefined, nowMs: number): void {
    if (!machine.want.isNamedByGame) return
    this.named.delete(machine)
    if (appearedMs !== undefined) {
      const isNew = appearedMs === nowMs
      const former = this.mostOverdue(appearedMs, nowMs) ?? (isNew ? undefined : this.givenUp(nowMs))
      machine.mayBorrow = former === undefined || (isNew && nowMs - former.askedMs >= LONG_SILENCE_MS)
      if (former) this.replace(former, machine, appearedMs)
    }
    this.named.add(machine)
  }

  forget(machine: Machine): void {
    this.named.delete(machine)
  }

  private replace(former: Machine, heir: Machine, appearedMs: number): void {
    this.named.delete(former)
    former.replacedMs = appearedMs
    heir.debt += former.debt
    former.debt = 0
  }

  /** The name that has wrongly replaced a returning machine may itself have been given up since. */
  private givenUp(nowMs: number): Machine | undefined {
    let left = CANDIDATES
    for (const machine of this.named) {
      if (left-- === 0 || nowMs - machine.askedMs <= VISIT_MS) break
      if (!machine.hasReturned) return machine
    }
    const overdue = this.mostOverdue(nowMs, nowMs)
    return overdue && nowMs - overdue.askedMs > OVERDUE_GAPS * overdue.gapMs ? overdue : undefined
  }

  private mostOverdue(silentSinceMs: number, nowMs: number): Machine | undefined {
    const lateness = ({ askedMs, gapMs }: Machine) => (nowMs - askedMs) / gapMs
    let found: Machine | undefined
    let left = CANDIDATES
    for (const machine of this.named) {
      if (left-- === 0 || silentSinceMs - machine.askedMs <= VISIT_MS) break
      if (!found || lateness(machine) > lateness(found)) found = machine
    }
    return found
  }
}
