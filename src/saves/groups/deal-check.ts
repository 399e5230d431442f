/**
 * Decides whether a *deal*, one callback of `together()`, may be stored. The library cannot roll a game's objects back, so the
 * sessions of a deal that has gone wrong end without a save, as they would in a crash.
 */

import { isDeepStrictEqual } from 'node:util'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { describeOverdraft, newOverdraft, type Tallies } from '../inventory/overdrafts.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'

type DealingSession = Pick<SessionDriver, 'inventory' | 'key' | 'snapshots'>

/** The states of a deal's sessions before its callback. */
export class DealCheck {
  private readonly states: readonly (string | undefined)[]
  private readonly tallies: readonly (Tallies | undefined)[]
  /** The number of the next operation in the undo log. */
  private readonly at: number

  constructor(
    private readonly log: SaveParts['log'],
    private readonly sessions: readonly DealingSession[],
  ) {
    this.at = log.nextNumber
    this.states = sessions.map(stateOf)
    this.tallies = sessions.map(talliesOf)
  }

  /** Whether the callback has moved items through a storage, or changed any part of a state. One that cannot be read counts as changed. */
  hasChangedState(): boolean {
    return this.sessions.some((session, index) => {
      if (this.log.since(session.key, { at: this.at }).length > 0) return true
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
      if (overdraft)
        throw new InvalidArgumentError(
          `together: ${describeOverdraft(session.key, overdraft)} after a deal, which is therefore not stored. Check that the giver has the items before you move any`,
        )
    }
  }
}

// If the game's code fails in these two, it fails again in the deal's save, which reports that.

function stateOf({ snapshots }: DealingSession): string | undefined {
  try {
    return snapshots.stateAsJson()
  } catch {
    return undefined
  }
}

/** The JSON cannot stand in for this count, because a `toJSON` may leave out a slot that is overdrawn. */
function talliesOf({ inventory }: DealingSession): Tallies | undefined {
  try {
    return inventory.count()
  } catch {
    return undefined
  }
}
