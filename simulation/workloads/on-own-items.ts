import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Run } from '../run/run.js'

/** When a history begins for the first time, and how long it takes until it begins again. */
interface Pace {
  readonly firstMs: number
  readonly meanPauseMs: number
}

/** Plays a short history repeatedly while anything may fail, each time on an item that nothing else touches. */
export function onOwnItems(
  run: Run,
  random: SeededRandom,
  { firstMs, meanPauseMs }: Pace,
  play: (item: string, draw: SeededRandom) => void,
): void {
  let number = 0
  let atMs = firstMs
  while (atMs < run.options.safetyMs) {
    const draw = random.fork(number)
    const item = `sim:hunted_${number++}`
    run.cluster.after(atMs, () => play(item, draw))
    atMs += random.integer(meanPauseMs / 2, 2 * meanPauseMs)
  }
  run.plannedEvents += number
}
