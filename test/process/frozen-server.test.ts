import { cpSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ForkedProgram } from '../../src/platform/forked-program.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { programIn } from '../project.js'
import { until } from '../until.js'
import type { Handlers } from './named-process.js'

const PROGRAM = programIn(import.meta.url, 'named-process')

t.test('a frozen server wakes up next to its replacement: deposits of both survive', async (t) => {
  if (process.platform === 'win32')
    return void t.pass('a frozen process', { skip: 'Windows cannot stop one' })
  const mesh = new LoopbackMesh(t)
  const a = await mesh.start('a')
  const quantity = () => a.storage('vault').quantity('minecraft:diamond')
  const start = (dataDir: string) => {
    const server = new ForkedProgram<Handlers>({ id: dataDir, module: PROGRAM })
    t.teardown(() => server.kill())
    return server.launch(['b', dataDir, a.address])
  }

  const directory = join(mesh.directory, 'b')
  const frozen = start(directory)
  await frozen.ask('deposit', 1)
  await until(() => quantity(), { is: 1n })
  frozen.signal('SIGSTOP')
  cpSync(directory, `${directory}-copy`, { recursive: true })
  writeFileSync(`${directory}-copy/copy`, '')
  const replacement = start(`${directory}-copy`)
  await replacement.ask('deposit', 10)
  await until(() => quantity(), { is: 11n })

  frozen.signal('SIGCONT')
  const before = await frozen.ask('deposit', 100)
  const other = await replacement.ask('deposit', 1_000)
  t.not(before, other, 'the two never write as one replica')
  await until(() => quantity(), { is: 1_011n })
  await replacement.kill()
  await until(() => quantity(), { is: 1_111n })
  await frozen.ask('deposit', 10_000)
  await until(() => quantity(), { is: 11_111n })
})
