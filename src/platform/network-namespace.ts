import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readlinkSync } from 'node:fs'
import { isRoot, runProgram } from './server-program.js'

/** The variable that holds the parent process's network namespace. */
const OUTER_VARIABLE = 'SILO_MESH_OUTER_NAMESPACE'
const NAMESPACE = '/proc/self/ns/net'

/** Whether this process is in a network namespace that `rerunInNamespace` has made. Only there may it change a firewall. */
export function isInOwnNamespace(): boolean {
  const outer = process.env[OUTER_VARIABLE]
  return outer !== undefined && outer !== readlinkSync(NAMESPACE)
}

/**
 * Runs this command line again in a network namespace of its own, and gives its exit code. The namespace has no name, so it
 * goes with its last process. @throws Error when the machine or the user does not allow it
 */
export async function rerunInNamespace(signal: AbortSignal): Promise<number> {
  const unshare = ['--net', ...(isRoot() ? [] : ['--map-root-user']), 'sh', '-c']
  await runProgram('unshare', [...unshare, 'ip link set lo up && iptables -w -L'])
  const again = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  const child = spawn('unshare', [...unshare, 'ip link set lo up && exec "$@"', 'sh', ...again], {
    stdio: 'inherit',
    env: { ...process.env, [OUTER_VARIABLE]: readlinkSync(NAMESPACE) },
    // Detach the child, or it would get each Ctrl-C twice, and the second one kills it.
    detached: true,
  })
  signal.addEventListener('abort', () => child.kill('SIGINT'))
  const [code] = await once(child, 'exit')
  return code ?? 1
}

/** The kernel drops that share of all packets. The returned function ends it, and gives their number. */
export async function dropPackets(share: number): Promise<() => Promise<number>> {
  if (!isInOwnNamespace()) throw new Error('dropping packets needs --namespace')
  const rule = ['INPUT', '-m', 'statistic', '--mode', 'random', '--probability', String(share), '-j', 'DROP']
  await runProgram('iptables', ['-w', '-A', ...rule])
  return async () => {
    const listed = await runProgram('iptables', ['-w', '-nvx', '-L', 'INPUT'])
    await runProgram('iptables', ['-w', '-D', ...rule])
    return Number(/^\s*(\d+).*DROP/m.exec(listed)?.[1] ?? 0)
  }
}
