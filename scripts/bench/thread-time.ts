import { openSync, readSync } from 'node:fs'

const statistics = process.platform === 'linux' ? openSync('/proc/thread-self/schedstat', 'r') : undefined
const buffer = Buffer.alloc(64)

export function processCpuMs(): number {
  const { system, user } = process.cpuUsage()
  return (system + user) / 1e3
}

/**
 * The CPU time of the main thread, which other processes on the machine do not lengthen. Only Linux gives it. Elsewhere it
 * is that of the process, including the collector's and the disk's threads.
 */
export function threadCpuMs(): number {
  // This call also makes Linux bring the thread's statistics up to date, which otherwise lag by a timer tick.
  const ofProcess = processCpuMs()
  if (statistics === undefined) return ofProcess
  const length = readSync(statistics, buffer, 0, buffer.length, 0)
  return Number.parseInt(buffer.toString('latin1', 0, length), 10) / 1e6
}
