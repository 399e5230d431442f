/**
 * Options of V8 for a process that ends after some seconds or minutes: a simulator, a file of tests. Measured with the
 * workload `mixed`: a quarter less time of the processor than with the defaults.
 */
export const shortRunFlags = (v8Version: string): string[] => [
  // There is a process for each core, so helpers on other threads take their time from other processes.
  '--single-threaded-gc',
  // New objects stay in the cache of the processor, and few live long enough to be copied.
  '--max-semi-space-size=16',
  '--always-sparkplug',
  // To optimise a function takes milliseconds, which most of them do not earn back: V8 waits six times as long. Later
  // versions count calls instead.
  ...(v8Version.startsWith('11.') ? ['--interrupt-budget=400000'] : []),
]
