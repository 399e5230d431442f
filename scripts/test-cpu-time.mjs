/** Preloaded into each test process. At exit it writes the CPU seconds used to file descriptor 3, where the runner reads them. */
import { readFileSync, writeSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'

const REPORT_FD = 3
/** The unit of the times in /proc, USER_HZ. */
const TICKS_PER_SECOND = 100

if (isMainThread) {
  // A forked child must not inherit this module, because its descriptor 3 is the IPC channel.
  process.execArgv = process.execArgv.filter((word) => word !== `--import=${import.meta.url}`)
  process.on('exit', () => {
    const { user, system } = process.cpuUsage()
    writeSync(REPORT_FD, String((user + system) / 1e6 + secondsOfChildren()))
  })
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
