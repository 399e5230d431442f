import { Child } from '../bench/child.js'
import { shortRunFlags } from '../short-run-flags.js'
import type { SimulatorHandlers } from './worker.js'

export type Simulator = Child<SimulatorHandlers>

/** Gives the jobs to processes, in order, as each gets free. Rejects when a process ends or a job throws. */
export async function distribute<Job>(
  jobs: Iterable<Job>,
  processes: number,
  work: (simulator: Simulator, job: Job) => Promise<void>,
): Promise<void> {
  const closers: (() => Promise<void>)[] = []
  const queue = jobs[Symbol.iterator]()
  const lane = async () => {
    const simulator: Simulator = Child.start(
      { onClose: (close) => closers.push(close) },
      new URL('./worker.js', import.meta.url),
      shortRunFlags(process.versions.v8),
    )
    for (let next = queue.next(); next.done !== true; next = queue.next()) await work(simulator, next.value)
  }
  try {
    await Promise.all(Array.from({ length: processes }, lane))
  } finally {
    await Promise.all(closers.map((close) => close()))
  }
}
