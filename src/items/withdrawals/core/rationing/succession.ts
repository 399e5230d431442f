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
      machine.hasProvedName ||= !isNew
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

  /**
   * The name that has wrongly replaced a returning machine may itself have been given up since. A machine that asks several times
   * in a pulse is overdue in each of its pauses, so one that has proved its name is spared, or two would replace each other for ever.
   */
  private givenUp(nowMs: number): Machine | undefined {
    const silent = this.silentSince(nowMs)
    const isOverdue = (machine: Machine) => latenessOf(machine, nowMs) > OVERDUE_GAPS
    return (
      silent.find(({ hasReturned }) => !hasReturned) ??
      silent.find((machine) => !machine.hasProvedName && isOverdue(machine))
    )
  }

  private mostOverdue(silentSinceMs: number, nowMs: number): Machine | undefined {
    let found: Machine | undefined
    for (const machine of this.silentSince(silentSinceMs))
      if (!found || latenessOf(machine, nowMs) > latenessOf(found, nowMs)) found = machine
    return found
  }

  private silentSince(sinceMs: number): Machine[] {
    const silent: Machine[] = []
    for (const machine of this.named) {
      if (silent.length === CANDIDATES || sinceMs - machine.askedMs <= VISIT_MS) break
      silent.push(machine)
    }
    return silent
  }
}

/** For how many of its gaps a machine has been silent. */
function latenessOf({ askedMs, gapMs }: Machine, nowMs: number): number {
  return (nowMs - askedMs) / gapMs
}
