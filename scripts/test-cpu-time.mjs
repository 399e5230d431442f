/** Preloaded into each test process. At exit it writes the CPU seconds used to file descriptor 3, where the runner reads them. */
import { readFileSync, writeSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'

const REPORT_FD = 3
/** The unit of the times in /proc, USER_HZ. */
const TICKS_PER_SECOND = 100
const OWN_FLAG = `--import=${import.meta.url}`
/** Under tap's own runner, which does not preload this module, nobody reads that descriptor. */
const hasReader = isMainThread && process.execArgv.includes(OWN_FLAG)

if (hasReader) {
  // A forked child must not inherit this module, because its descriptor 3 is the IPC channel.
  process.execArgv = process.execArgv.filter((word) => word !== OWN_FLAG)
  process.on('exit', () => report({ cpuSeconds: cpuSeconds() }))
}

/** Sends the runner a line of JSON. A line with a `name` is about that test file, and one without about the process. */
export function report(line) {
  if (hasReader) writeSync(REPORT_FD, `${JSON.stringify(line)}\n`)
}

export function cpuSeconds() {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1e6 + secondsOfChildren()
}

/** Returns the CPU time of the child processes that have ended: cutime and cstime in proc(5). Only Linux reports it. */
function secondsOfChildren() {
  if (process.platform !== 'linux') return 0
  const stat = readFileSync('/proc/self/stat', 'utf8')
  const [user, system] = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(13, 15)
  return (Number(user) + Number(system)) / TICKS_PER_SECOND
}
