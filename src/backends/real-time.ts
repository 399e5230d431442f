/** Real time: no simulator runs a real database. The timer keeps no process alive. */
export function pauseMs(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms).unref())
}

export function monotonicMs(): number {
  return performance.now()
}
