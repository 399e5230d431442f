import { UNCALLED_METHODS } from '../../simulation/coverage/uncalled-methods.js'
import { reportOnCalls } from './method-calls.js'
import { publicMethods } from './public-methods.js'
import type { Simulator } from './workers.js'

const LIST = 'simulation/coverage/uncalled-methods.ts'

/** Collects which public methods the processes of the simulator have called. */
export class CallCensus {
  readonly #methods = publicMethods()
  readonly #watching = new WeakSet<Simulator>()
  readonly #called = new Set<string>()

  async beforeRun(simulator: Simulator): Promise<void> {
    if (this.#watching.has(simulator)) return
    this.#watching.add(simulator)
    await simulator.ask('watchCalls', this.#methods)
  }

  async afterRun(simulator: Simulator): Promise<void> {
    for (const name of await simulator.ask('calls')) this.#called.add(name)
  }

  /** Prints the lines that the kept list must gain and may lose, and returns whether it is complete. */
  judge(): boolean {
    const { needless, uncalled, unlisted } = reportOnCalls(
      this.#methods,
      this.#called,
      Object.keys(UNCALLED_METHODS),
    )
    console.error(`${uncalled.length} of ${this.#methods.length} public methods were called by no workload.`)
    if (unlisted.length > 0)
      console.error(`Teach a workload these methods, or add them with their tests to ${LIST}:`)
    for (const name of unlisted) console.error(`  '${name}': 'test/….test.ts',`)
    if (needless.length > 0) console.error(`Remove these from ${LIST}, since they were called or are gone:`)
    for (const name of needless) console.error(`  '${name}'`)
    return unlisted.length === 0
  }
}
