/** The inputs that cheats try, and that honest play rarely produces. */

import { InvalidArgumentError } from '../../base/model/errors.js'
import type { HostProcess } from './hosts.js'
import type { Dice } from './story.js'

/** One amount in so many is odd. The others keep the game going. */
const ODD_EVERY = 4
/** A container with more space than this has no limit that a player could reach. */
const MOST_SPACE = 2 ** 40

/** Returns a whole number from 1 to `most`, or sometimes what a modified client sends. @throws InvalidArgumentError */
export function drawAmount({ int, pick }: Dice, most: number): { amount: number; isOdd: boolean } {
  if (!Number.isSafeInteger(most) || most < 1)
    throw new InvalidArgumentError('amount: pass the largest honest amount, a whole number from 1 on')
  const usual = int(1, most)
  if (int(1, ODD_EVERY) > 1) return { amount: usual, isOdd: false }
  const overflows = [2 ** 31, 2 ** 32 + usual, 2 ** 53, Number.POSITIVE_INFINITY]
  // A small negative payment only robs its receiver, which no count shows. A large one overdraws the receiver, or makes items.
  const negative = [-1, -usual, -1_000 * most, -(2 ** 31)]
  const odd = [0, ...negative, 0.5, usual + 0.5, Number.NaN, 100 * most, pick(overflows)]
  return { amount: pick(odd), isOdd: true }
}

/** Adds an item to a state's inventories until little or nothing more fits, and returns how many that took. @throws InvalidArgumentError */
export function fillUp(
  { counter, moves }: HostProcess,
  { int, pick }: Dice,
  state: unknown,
  { by, item }: { readonly item: string; readonly by: string | undefined },
): number {
  const kind = moves.kindOf(state)
  if (!kind)
    throw new InvalidArgumentError("fill: pass what logIn or loadChunk has returned, as in fill(me, 'dirt')")
  const filler = counter.prepare(item)
  const chosen = counter.containersOf(kind, state).filter(([name]) => by === undefined || name === by)
  const limited = chosen.flatMap(([, container]) => {
    const space = Number(container.spaceFor?.(filler) ?? Number.POSITIVE_INFINITY)
    return space <= MOST_SPACE ? [{ container, space }] : []
  })
  if (limited.length === 0)
    throw new InvalidArgumentError(
      chosen.length === 0 && by !== undefined
        ? `fill: that ${kind} has no inventory ${JSON.stringify(by)}`
        : `fill: no inventory of that ${kind} has a limit. Give its description a spaceFor, or use slots`,
    )
  let added = 0
  for (const { container, space } of limited) {
    const left = pick([0, 1, 2, int(0, Math.floor(space / 8))])
    if (space > left) added += Number(container.insert(filler, space - left))
  }
  return added
}
