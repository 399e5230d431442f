import type { Clock, Scheduler } from '../base/ports/environment.js'
import { endBySignal, killProcess } from '../platform/kill-process.js'

/** SIGHUP means that the terminal was closed. SIGBREAK is Ctrl-Break on Windows, which never sends SIGTERM. */
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGBREAK'] as const
/** One Ctrl-C can arrive twice: from the terminal, and passed on by npm or timeout. */
const SAME_SIGNAL_MS = 500

export interface Interruption {
  readonly signal: AbortSignal
  /** Stops listening. */
  readonly release: () => void
}

/**
 * Fires at the first signal that asks the process to stop. A second one kills the process, so that nobody is locked in by a
 * shutdown that hangs. Give it back with `release`.
 */
export function interruption(clock: Clock): Interruption {
  const abort = new AbortController()
  let firstMs = 0
  const release = () => {
    for (const name of SIGNALS) process.off(name, onSignal)
  }
  const onSignal = (name: NodeJS.Signals) => {
    if (!abort.signal.aborted) {
      firstMs = clock.monotonicMs()
      abort.abort(name)
      return
    }
    if (clock.monotonicMs() - firstMs < SAME_SIGNAL_MS) return
    release()
    // Windows cannot send SIGHUP or SIGBREAK.
    void endBySignal(process.platform === 'win32' ? 'SIGTERM' : name)
  }
  for (const name of SIGNALS) process.on(name, onSignal)
  return { signal: abort.signal, release }
}

/**
 * Fires when standard input ends, and ignores the signals. A hosting panel signals the whole process group, while the game
 * still needs its node for the last saves. The operating system closes the pipe however the parent ends.
 */
export function endOfSupervision(scheduler: Scheduler, stopMs: number): Interruption {
  const abort = new AbortController()
  for (const name of SIGNALS) process.on(name, () => undefined)
  // Once the parent is gone, nobody reads the log.
  process.stderr.on('error', () => undefined)
  const onEnd = () => {
    abort.abort('end of standard input')
    scheduler.after(stopMs, killProcess)
  }
  process.stdin.on('end', onEnd).on('error', onEnd).resume()
  return { signal: abort.signal, release: () => void process.stdin.destroy() }
}
