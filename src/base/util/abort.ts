/** One listener serves all waits of a signal: Node prints a warning into the host's log from the eleventh listener on. */
const WAITS = new WeakMap<AbortSignal, Set<() => void>>()

/** Calls `run` when the signal fires; at once when it has fired already. Returns a function that stops listening. */
export function onAbort(signal: AbortSignal | undefined, run: () => void): () => void {
  if (signal === undefined) return () => undefined
  if (signal.aborted) {
    run()
    return () => undefined
  }
  const waits = WAITS.get(signal) ?? new Set()
  WAITS.set(signal, waits.add(run))
  if (waits.size === 1) signal.addEventListener('abort', endWaits, { once: true })
  return () => {
    if (waits.delete(run) && waits.size === 0) signal.removeEventListener('abort', endWaits)
  }
}

function endWaits(this: AbortSignal): void {
  for (const run of WAITS.get(this) ?? []) run()
  WAITS.delete(this)
}

/** Resolves when the signal fires. */
export function whenAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => onAbort(signal, resolve))
}

/** A signal that fires with the first of two. `release` detaches it, so that a long-lived signal collects no listeners. */
export function eitherSignal(
  first: AbortSignal,
  second: AbortSignal | undefined,
): { readonly signal: AbortSignal; readonly release: () => void } {
  const either = new AbortController()
  const listeners = [first, second].map((each) => onAbort(each, () => either.abort(each?.reason)))
  return {
    signal: either.signal,
    release: () => {
      for (const unlisten of listeners) unlisten()
    },
  }
}
