/**
 * Decides whether a *deal*, one callback of `together()`, may be stored. The library cannot roll a game's objects back, so the
 * sessions of a deal that has gone wrong end without a save, as they would in a crash.
 */

import { isDeepStrictEqual } from 'node:util'
import { InvalidArgumentError, TogetherRefusedError } from '../../base/model/errors.js'
import { isoDateMs } from '../../base/util/time-text.js'
import { describeOverdraft, newOverdraft, type Tallies } from '../inventory/overdrafts.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'

const STAMP = Symbol('the present time')

type DealingSession = Pick<SessionDriver, 'inventory' | 'key' | 'snapshots'>

/** The states of a deal's sessions before its callback. */
export class DealCheck {
  private readonly states: readonly (string | undefined)[]
  private readonly tallies: readonly Tallies[]
  /** The number of the next operation in the undo log. */
  private readonly at: number
  private readonly beganMs: number

  /** @throws TogetherRefusedError if an inventory cannot be counted, since nothing could then show an overdraft */
  constructor(
    private readonly parts: Pick<SaveParts, 'host' | 'log'>,
    private readonly sessions: readonly DealingSession[],
  ) {
    this.at = parts.log.nextNumber
    this.beganMs = Math.floor(parts.host.environment.clock.wallMs())
    this.states = sessions.map(stateOf)
    this.tallies = sessions.map(countBeforeDeal)
  }

  /** Whether the callback has moved items through a storage, or changed any part of a state. One that cannot be read counts as changed. */
  hasChangedState(): boolean {
    return this.sessions.some((session, index) => {
      if (this.parts.log.since(session.key, { at: this.at }).length > 0) return true
      const [before, after] = [this.states[index], stateOf(session)]
      if (before === undefined || after === undefined) return true
      // A game that has put everything back may have changed the order of its keys.
      return before !== after && !isDeepStrictEqual(this.withoutStamps(before), this.withoutStamps(after))
    })
  }

  /**
   * A `snapshot` or a `toJSON` that notes the time of the save gives another text at each call, although nothing has changed.
   * Only the very milliseconds of this deal pass for such a stamp.
   */
  private withoutStamps(json: string): unknown {
    const nowMs = this.parts.host.environment.clock.wallMs()
    return JSON.parse(json, (_, value: unknown) => {
      const timeMs = typeof value === 'string' ? isoDateMs(value) : value
      return typeof timeMs === 'number' && timeMs >= this.beganMs && timeMs <= nowMs ? STAMP : value
    })
  }

  /** @throws InvalidArgumentError if the callback has taken a count below zero, or further below; what counting throws */
  requireNoOverdraft(): void {
    for (const [index, session] of this.sessions.entries()) {
      // A count that fails only now fails the deal, since a repair could otherwise let an overdraft be stored.
      const [before, after] = [this.tallies[index]!, session.inventory.countOverdrawn()]
      requireCountable(session.key, before, after)
      const overdraft = newOverdraft(before, after)
      if (overdraft)
        throw new InvalidArgumentError(
          `together: ${describeOverdraft(session.key, overdraft)} after a deal, which is therefore not stored. Check that the giver has the items before you move any`,
        )
    }
  }
}

/** If the game's code fails here, it fails again in the deal's save, which reports that. */
function stateOf({ snapshots }: DealingSession): string | undefined {
  try {
    return snapshots.stateAsJson()
  } catch {
    return undefined
  }
}

/**
 * Subtracting from an item that a record lacks gives NaN, which is an overdraft in all but name, and hides any further one.
 * Another amount that is no number, such as an endless supply, may stay as it is.
 */
function requireCountable(scope: string, before: Tallies, after: Tallies): void {
  for (const [by, { kinds }] of after)
    for (const [key, { count, inexactAmounts = '' }] of kinds) {
      if (count !== undefined) continue
      const isUntouched = inexactAmounts === before.get(by)?.kinds.get(key)?.inexactAmounts
      if (!isUntouched || inexactAmounts.includes('NaN'))
        throw new InvalidArgumentError(`together: the count of ${key} in ${scope} is not a number`)
    }
}

/** The JSON cannot stand in for this count, because a `toJSON` may leave out a slot that is overdrawn. */
function countBeforeDeal(session: DealingSession): Tallies {
  try {
    const tallies = session.inventory.countOverdrawn()
    requireCountable(session.key, tallies, tallies)
    return tallies
  } catch (cause) {
    const detail = `the inventory of ${session.key} cannot be counted (${String(cause)})`
    throw new TogetherRefusedError('unsaveable', detail, { cause })
  }
}
