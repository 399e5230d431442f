import type { LedgerEntry, LedgerLine } from './entry.js'

/** A transfer, a declared machine, or anything that is named after its position, like `hopper:12,65,-3`. */
const MACHINE_NAME = /^(?:transfer$|(?:transfer|container|machine):)|\d,-?\d+,-?\d+\)?$/
const PLAYER = 'player:'

/** Tells the lines of machines, which come by the thousand and have a budget of their own, from all others. */
export class Machines {
  /** How many attached containers have each name. The last one to be detached removes it. */
  private readonly attached = new Map<string, number>()
  /** The lines of containers that are written late, when their names may no longer be attached. */
  private readonly claimed = new WeakSet<LedgerEntry>()

  /** Counts an actor as a machine, whatever its name, until the returned function is called. */
  attach(by: string): () => void {
    const { attached } = this
    attached.set(by, (attached.get(by) ?? 0) + 1)
    return () => {
      const left = (attached.get(by) ?? 0) - 1
      if (left > 0) attached.set(by, left)
      else attached.delete(by)
    }
  }

  /** Counts one line as a machine's, whatever its actor. */
  claim(line: LedgerEntry): void {
    this.claimed.add(line)
  }

  isClaimed(line: LedgerEntry): boolean {
    return this.claimed.has(line)
  }

  isAttached(by: string | undefined): boolean {
    return by !== undefined && this.attached.has(by) && !by.startsWith(PLAYER)
  }

  has(by: string | undefined): boolean {
    return this.isAttached(by) || isMachineName(by)
  }

  /**
   * A reversal must last as long as its original, or a rollback would reverse that again. It therefore counts as a machine's
   * only if the name proves that the original did too. A line with a player's scope is the player's, whatever its bag is called.
   */
  wrote(entry: LedgerEntry): boolean {
    if (entry.type === 'gap' || isOfPlayer(entry)) return false
    const isReversal = entry.undoes !== undefined || entry.type === 'settlement'
    return isReversal
      ? isMachineName((entry.undoes ?? entry).by)
      : this.has(entry.by) || this.claimed.has(entry)
  }
}

/** Whether the move belongs to a player's save. */
function isOfPlayer({ scopes }: LedgerLine): boolean {
  return scopes?.some((scope) => scope.startsWith(PLAYER)) ?? false
}

/** Whether a selection by this actor, or by none, can match lines of machines. */
export function mayBeMachine(by: string | undefined): boolean {
  return by === undefined || isMachineName(by)
}

function isMachineName(by: string | undefined): boolean {
  return by !== undefined && !by.startsWith(PLAYER) && MACHINE_NAME.test(by)
}
