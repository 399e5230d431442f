/** Follows a piece of work through its promises, and notices the real timers that it starts. */
import { AsyncLocalStorage, createHook } from 'node:async_hooks'

interface Trace {
  /** Gets the place in the source that has started a timer. */
  readonly onTimer: (place: string) => void
  readonly label?: unknown
}

/** Frames of Node.js itself name no place in the program. */
const INTERNAL = /\bnode:|<anonymous>\)?$/
/** A test runner may use a timer to pass on what the program logs. */
const OF_TEST_RUNNER = /node_modules[\\/]@?(vitest|jest|tapjs)\b/

const traces = new AsyncLocalStorage<Trace | undefined>()
const hook = createHook({
  init(_, type) {
    if (type === 'Timeout') noteTimer()
  },
})
let running = 0

function noteTimer(): void {
  const trace = traces.getStore()
  if (!trace) return
  // The message, this function and the hook come first.
  const frames = new Error().stack?.split('\n').slice(3) ?? []
  const place = frames.find((frame) => !INTERNAL.test(frame))?.trim() ?? 'at an unknown place'
  if (!OF_TEST_RUNNER.test(place)) trace.onTimer(place)
}

/** The hooks slow every promise of the process down, so they are on only while some work is traced. */
export async function traced<Result>(
  onTimer: Trace['onTimer'],
  work: () => Promise<Result>,
): Promise<Result> {
  if (running++ === 0) hook.enable()
  try {
    return await traces.run({ onTimer }, work)
  } finally {
    if (--running === 0) {
      hook.disable()
      traces.disable()
    }
  }
}

export function untraced<Result>(work: () => Result): Result {
  return traces.getStore() ? traces.run(undefined, work) : work()
}

/** Runs a part of traced work, in which `currentLabel` returns this label, also after any number of awaits. */
export function labelled<Result>(label: unknown, work: () => Result): Result {
  const trace = traces.getStore()
  return trace ? traces.run({ ...trace, label }, work) : work()
}

export function currentLabel(): unknown {
  return traces.getStore()?.label
}

/** Calls back when all promise reactions of the present task have run, and before any other task. */
export function afterReactions(callback: () => void): void {
  queueMicrotask(() => process.nextTick(callback))
}
