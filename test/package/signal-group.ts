import type { ChildProcess } from 'node:child_process'

/** Signals a child that was spawned as `detached`, together with the processes that it has started. */
export function signalGroup({ exitCode, pid, signalCode }: ChildProcess, signal: NodeJS.Signals): void {
  if (pid !== undefined && exitCode === null && signalCode === null) process.kill(-pid, signal)
}
