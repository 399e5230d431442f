/**
 * Decides whether a *deal*, one callback of `together()`, may be stored. The library cannot roll a game's objects back, so the
 * sessions of a deal that has gone wrong end without a save, as they would in a crash.
 */

import { isDeepStrictEqual } from 'node:util'
import { InvalidArgumentError } from '../../base/model/errors.js'
import type { Tally } from '../../items/containers/tally.js'
import { describeOverdraft, newOverdraft, type Overdraft } from '../inventory/overdrafts.js'
import type { SessionDriver } from '../session/session-driver.js'

type DealingSession = Pick<SessionDriver, 'inventory' | 'key' | 'scope' | 'snapshots'>
type Tallies = ReadonlyMap<string | undefined, Tally>

/** The states of a deal's sessions before its callback. */
export class DealCheck {
  private readonly states: readonly (string | undefined)[]
  private readonly tallies: readonly (Tallies | undefined)[]

  constructor(private readonly sessions: readonly DealingSession[]) {
    this.states = sessions.map(stateOf)
    // Counting a chunk costs far more than a click. Its group counts it for the snapshot anyway, and checks it then.
    this.tallies = sessions.map((session) =>
      'player' in session.scope || sessions.length === 1 ? talliesOf(session) : undefined,
    )
  }

  /** Whether any part of a state differs by now. A state that cannot be read counts as changed. */
  hasChangedState(): boolean {
    return this.sessions.some((session, index) => {
      const [before, after] = [this.states[index], stateOf(session)]
      if (before === undefined || after === undefined) return true
      // A game that has put everything back may have changed the order of its keys.
      return before !== after && !isDeepStrictEqual(JSON.parse(before), JSON.parse(after))
    })
  }

  /** @throws InvalidArgumentError if the callback has taken a count below zero, or further below */
  requireNoOverdraft(): void {
    for (const [index, session] of this.sessions.entries()) {
      const before = this.tallies[index]
      const after = before && talliesOf(session)
      const overdraft = after && newOverdraft(before, after)
      if (overdraft) throw overdraftError(session.key, overdraft)
    }
  }
}

export function overdraftError(scope: string, overdraft: Overdraft): InvalidArgumentError {
  return new InvalidArgumentError(
    `together: ${describeOverdraft(scope, overdraft)} after a deal, which is therefore not stored. Check that the giver has the items before you move any`,
  )
}

// If the game's code fails in these two, it fails again in the deal's save, which reports that.

function stateOf({ snapshots }: DealingSession): string | undefined {
  try {
    return snapshots.stateAsJson()
  } catch {
    return undefined
  }
}

function talliesOf({ inventory }: DealingSession): Tallies | undefined {
  try {
    return inventory.count()
  } catch {
    return undefined
  }
}
