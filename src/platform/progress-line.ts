const EVERY_MS = 5_000

/** Returns a function that prints its text to standard error every few seconds, and so prints nothing for work that ends sooner. */
export function progressLines(): (text: string) => void {
  let dueMs = performance.now() + EVERY_MS
  return (text) => {
    if (performance.now() < dueMs) return
    dueMs = performance.now() + EVERY_MS
    process.stderr.write(`${text}\n`)
  }
}
