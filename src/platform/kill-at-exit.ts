import type { ChildProcess } from 'node:child_process'

/** Each child is removed when it has ended. They share one listener, because Node warns of an eleventh. */
const children = new Set<ChildProcess>()

/** Kills the child if this process exits first, for example through an uncaught error. */
export function killAtExit(child: ChildProcess): void {
  if (child.pid === undefined) return
  if (children.size === 0) process.on('exit', killAll)
  children.add(child)
  child.once('exit', () => {
    children.delete(child)
    if (children.size === 0) process.off('exit', killAll)
  })
}

function killAll(): void {
  for (const child of children) child.kill('SIGKILL')
}
