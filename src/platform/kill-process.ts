/**
 * Ends this process without an orderly stop. `process.exit` waits for every thread, and so for a disk that hangs, whereas a
 * signal does not. Linux, however, discards the signals that process 1 of a container sends to itself.
 */
import { writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { DiskThread } from './disk-thread.js'

/** A disk that is busy at each of so many looks counts as hung. */
const LOOKS = 100
const LOOK_EVERY_MS = 20
/** Shells and Docker report the end by a signal as this code plus the signal's number. */
const EXIT_BY_SIGNAL = 128
/** The calls that wait on the threads of Node.js, as `getActiveResourcesInfo` names them. */
const ON_SHARED_THREADS = /^(FSReq|CloseReq|FileHandleCloseReq)/

/** Ends the process as a signal without a listener does. Process 1 exits with the code of that signal, unless a disk hangs. */
export async function endBySignal(signal: NodeJS.Signals): Promise<void> {
  for (let look = 0; process.pid === 1 && look < LOOKS; look++) {
    if (!isDiskBusy()) process.exit(EXIT_BY_SIGNAL + constants.signals[signal])
    await sleep(LOOK_EVERY_MS)
  }
  killProcess(signal)
}

/** Ends the process although a write hangs. */
export function killProcess(signal: NodeJS.Signals = 'SIGKILL'): void {
  if (process.pid === 1) {
    keepMemoryOutOfCore()
    // The C library's abort provokes a fault, which ends process 1 too.
    process.abort()
  }
  process.kill(process.pid, signal)
}

function isDiskBusy(): boolean {
  return DiskThread.isAnyBusy || process.getActiveResourcesInfo().some((name) => ON_SHARED_THREADS.test(name))
}

/** The memory holds the mesh's secret and the passwords of databases. Node.js has no call that forbids the core file itself. */
function keepMemoryOutOfCore(): void {
  try {
    writeFileSync('/proc/self/coredump_filter', '0')
  } catch (error) {
    process.stderr.write(
      `silo-mesh: delete any core file of this process, since it may hold secrets (${error})\n`,
    )
  }
}
