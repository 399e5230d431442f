import { readdirSync, readFileSync } from 'node:fs'
import type pg from 'pg'

/** Linux reports CPU time in hundredths of a second, whatever the kernel's own tick. */
const MS_A_TICK = 10

interface ProcessFacts {
  readonly pid: number
  readonly name: string
  readonly parent: number
  /** It includes the children that have ended. */
  readonly cpuMs: number
}

/**
 * Returns a function that reads the CPU time of a PostgreSQL server with all its processes, including their work for other clients.
 * Resolves to undefined unless `/proc` shows that server, as it does not on another machine or in a container.
 */
export async function postgresCpuClock(pool: pg.Pool): Promise<(() => number) | undefined> {
  const { rows } = await pool.query<{ pid: number }>('select pg_backend_pid() as pid')
  const backend = factsOf(rows[0]!.pid)
  if (backend?.name !== 'postgres') return undefined
  const postmaster = backend.parent
  return () =>
    readdirSync('/proc')
      .flatMap((name) => (/^\d+$/.test(name) ? (factsOf(Number(name)) ?? []) : []))
      .filter(({ parent, pid }) => pid === postmaster || parent === postmaster)
      .reduce((sum, { cpuMs }) => sum + cpuMs, 0)
}

/** Undefined unless `/proc` shows that process. */
export function cpuMsOf(pid: number): number | undefined {
  return factsOf(pid)?.cpuMs
}

/** Undefined if there is no such process. The fields are those of proc_pid_stat(5). */
function factsOf(pid: number): ProcessFacts | undefined {
  let text: string
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'latin1')
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code!)) return undefined
    throw error
  }
  const nameEnd = text.lastIndexOf(')')
  const [_state, parent, ...rest] = text.slice(nameEnd + 2).split(' ')
  // These are utime, stime, cutime and cstime.
  const ticks = rest.slice(9, 13).reduce((sum, field) => sum + Number(field), 0)
  return {
    pid,
    name: text.slice(text.indexOf('(') + 1, nameEnd),
    parent: Number(parent),
    cpuMs: ticks * MS_A_TICK,
  }
}
