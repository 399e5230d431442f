import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { ROOT } from '../project.js'
import { signalGroup } from './signal-group.js'

/** A command of the installed package in a shell, killed with the test. */
export function inShell(t: Test, cwd: string, line: string) {
  mkdirSync(cwd, { recursive: true })
  const child = spawn('sh', ['-c', line.replace('npx silo-mesh', 'exec ../node_modules/.bin/silo-mesh')], {
    cwd,
    detached: true,
  })
  t.teardown(() => signalGroup(child, 'SIGKILL'))
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (text) => {
      output += text
    })
  const ended = once(child, 'close').then(([code]) => ({ code, output }))
  const says = async (pattern: RegExp) => {
    while (!pattern.test(output)) {
      if (child.exitCode !== null) throw new Error(`${line}: ${output}`)
      await sleep(50)
    }
    return pattern.exec(output)![0]
  }
  return { ended, says, stop: () => signalGroup(child, 'SIGINT') }
}

/** Runs the commands of the README's "Run a mesh". `flags` follow `init` and `join`. */
export async function walkThrough(
  t: Test,
  cwd: string,
  flags: { init: string; join: string },
): Promise<void> {
  const [, block] = /## Run a mesh.*?```sh\n(.*?)\n```/s.exec(readFileSync(join(ROOT, 'README.md'), 'utf8'))!
  const servers: ReturnType<typeof inShell>[] = []
  for (const commented of block!.split('\n')) {
    const line = commented.replace(/ +#.*/, '')
    const word = /silo-mesh (\w+)/.exec(line)![1]!
    const command = word === 'init' || word === 'join' ? `${line} ${flags[word]}` : line
    if (word === 'up' || word === 'join') {
      servers.push(inShell(t, cwd, command))
      await servers.at(-1)!.says(/raft leader/)
      continue
    }
    // A person would look again, and repeat what says "try again". A deposit is not repeated.
    const isEarly = ({ code, output }: { code: number; output: string }) =>
      word === 'members' ? output.match(/alive +│ yes/g)?.length !== 2 : code === 75 && word !== 'storage'
    let result = await inShell(t, cwd, command).ended
    while (isEarly(result)) {
      await sleep(1_000)
      result = await inShell(t, cwd, command).ended
    }
    t.match(result, { code: 0, output: line.includes('storage') ? /64/ : /./ }, line)
  }
  t.match(await servers.pop()!.ended, { code: 0 }, 'the server that has left ends')
  for (const server of servers) server.stop()
  await Promise.all(servers.map(({ ended }) => ended))
}
