import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

/** Identifies a process by its id and start time, since process ids are reused. */
export interface RecordedProcess {
  readonly pid: number
  readonly start: string
}

/** Undefined when no such process runs; by default this one. */
export function recordProcess(pid: number = process.pid): RecordedProcess | undefined {
  const start = startOf(pid)
  return start === undefined ? undefined : { pid, start }
}

export function isRunning({ pid, start }: RecordedProcess): boolean {
  return startOf(pid) === start
}

/** SIGKILL, unless the process has ended and its id belongs to another one. Returns whether it ran. */
export function killRecorded(recorded: RecordedProcess): boolean {
  if (!isRunning(recorded)) return false
  try {
    return process.kill(recorded.pid, 'SIGKILL')
  } catch {
    // It has ended meanwhile, or belongs to somebody else.
    return false
  }
}

/** The process's start time as the system reports it, or undefined if it has ended or is a zombie. */
function startOf(pid: number): string | undefined {
  try {
    if (process.platform === 'linux') {
      // proc(5): the name may hold blanks and brackets; after it come the state, and the start as the 20th field.
      const text = readFileSync(`/proc/${pid}/stat`, 'latin1')
      const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
      return fields[0] === 'Z' ? undefined : fields[19]
    }
    const text = execFileSync('ps', ['-o', 'lstart=', '-p', String(pid)], { encoding: 'utf8' }).trim()
    return text === '' ? undefined : text
  } catch {
    return undefined
  }
}
