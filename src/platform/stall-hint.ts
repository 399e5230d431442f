import { untraced } from './async-trace.js'

/** Test runners give a test five seconds by default. */
const HINT_AFTER_MS = 3_000

const stalled = new Set<object>()
let timer: NodeJS.Timeout | undefined
let text: string | undefined
let hasHinted = false

function hint(): void {
  if (hasHinted || stalled.size === 0) return
  hasHinted = true
  process.stderr.write(`${text}\n`)
}

/**
 * Prints a hint, once in a process, if something stays stalled for seconds or until the process ends. A promise that nothing
 * will settle shows in one of these ways: the test runner waits for its timeout, or the event loop runs empty. Neither the
 * timer nor the listener keeps the process alive. Returns the function that ends the stall, and forgets its owner.
 */
export function hintWhileStalled(message: string): () => void {
  if (hasHinted) return () => undefined
  if (text === undefined) process.once('exit', hint)
  text = message
  const stall = {}
  stalled.add(stall)
  clearTimeout(timer)
  timer = untraced(() => setTimeout(hint, HINT_AFTER_MS)).unref()
  return () => {
    stalled.delete(stall)
    if (stalled.size === 0) clearTimeout(timer)
  }
}
