import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { programIn } from '../project.js'
import { until } from '../until.js'
import type { Deposit } from './named-process.js'

const PROGRAM = programIn(import.meta.url, 'named-process')

t.test('a frozen server wakes up next to its replacement: deposits of both survive', async (t) => {
  if (process.platform === 'win32') return t.comment('no process can be stopped here')
  const mesh = new LoopbackMesh(t)
  const a = await mesh.start('a')
  const quantity = () => a.storage('vault').quantity('minecraft:diamond')
  const children: ChildProcess[] = []
  t.teardown(() => {
    for (const child of children) child.kill('SIGKILL')
  })
  const start = async (dataDir: string) => {
    const child = fork(PROGRAM, ['b', dataDir, a.address])
    children.push(child)
    await once(child, 'message')
    return child
  }
  const deposit = async (child: ChildProcess, amount: number) => {
    const answer = once(child, 'message')
    child.send({ amount } satisfies Deposit)
    return (await answer)[0] as string
  }

  const directory = join(mesh.directory, 'b')
  const frozen = await start(directory)
  await deposit(frozen, 1)
  await until(() => quantity(), { is: 1n })
  frozen.kill('SIGSTOP')
  cpSync(directory, `${directory}-copy`, { recursive: true })
  const replacement = await start(`${directory}-copy`)
  await deposit(replacement, 10)
  await until(() => quantity(), { is: 11n })

  frozen.kill('SIGCONT')
  const before = await deposit(frozen, 100)
  const other = await deposit(replacement, 1_000)
  t.not(before, other, 'the two never write as one replica')
  await until(() => quantity(), { is: 1_011n })
  replacement.kill('SIGKILL')
  await until(() => quantity(), { is: 1_111n })
  await deposit(frozen, 10_000)
  await until(() => quantity(), { is: 11_111n })
})
