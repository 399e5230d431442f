import { execFile } from 'node:child_process'
import { copyFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { startLossyNode } from '../../scripts/play/lossy-node.js'
import { luanti } from '../../scripts/play/luanti.js'
import { until } from '../until.js'

/** Returns what needs an installed program, or skips the test. */
function ifInstalled<Value>(t: Test, make: () => Value): Value | undefined {
  try {
    return make()
  } catch (error) {
    const { message } = error as Error
    if (!message.includes('is not installed')) throw error
    t.pass('skipped', { skip: `service missing: ${message}` })
    return undefined
  }
}

async function linesOf(
  [command, ...args]: readonly string[],
  onLine = (_line: string) => {},
): Promise<string[]> {
  const options = { timeout: 240_000, env: { ...process.env, no_proxy: '127.0.0.1' } }
  const running = promisify(execFile)(command!, args, options)
  createInterface(running.child.stdout!).on('line', onLine)
  return (await running).stdout.trim().split('\n')
}

t.test('the Luanti mod', async (t) => {
  const directory = t.testdir()
  const { changeToken, node, operations, pretend, stop, url } = await startLossyNode(directory)
  t.teardown(stop)
  const game = ifInstalled(t, () => luanti('test'))
  if (!game) return
  await node.storages.create({ id: 'vault', capacity: { items: 51 } }, { timeoutMs: 60_000 })
  const vault = node.storage('vault')
  vault.deposit('minecraft:diamond', 1)
  for (let number = 1; number <= 40; number++) {
    const description = `No. ${number}];`
    vault.deposit({ id: 'silo_mesh_test:ticket', components: { description, meta: { description } } }, 1)
  }
  const own = node.storage('vault:sam')
  own.deposit('former:ticket', 5)
  const scope = { world: 'luanti(3,1,1)' }
  const account = 'return {x = {item = {id = "silo_mesh_test:ticket"}, count = 3}}'
  await writeFile(
    join(directory, 'former.lua'),
    `return { mark = "${node.checkpoints.begin(scope).mark}", account = '${account}' }`,
  )
  vault.deposit('silo_mesh_test:ticket', 3, { scope })
  await copyFile(
    new URL('../../../integrations/debt-cases.json', import.meta.url),
    join(directory, 'debt-cases.json'),
  )
  const takeDeposit = async (owner: string, signal: string) => {
    const storage = node.storage(`vault:${owner}`)
    await until(() => storage.quantity('silo_mesh_test:ticket'), { is: 7n })
    t.notOk(storage.tryWithdraw('silo_mesh_test:ticket', 7), 'a deposit is withheld until the map is saved')
    await until(() => storage.tryWithdraw('silo_mesh_test:ticket', 7))
    await writeFile(join(directory, signal), '')
  }
  pretend('loading')
  const command = await game.install({ directory, url }, true)
  const lines = await linesOf(command, (line) => {
    if (line.includes('"a loading node"')) pretend('refused')
    if (line.includes('"a refused node"')) pretend('ready')
    if (line.includes('"a distant chest of eve"')) takeDeposit('eve', 'taken').catch(t.threw.bind(t))
    if (line.includes('"new token"')) void changeToken().then(() => own.deposit('former:ticket', 5))
  })
  t.match(lines.at(-1), /a deposit before the stop/, lines.join(' '))
  t.same([own.quantity('silo_mesh_test:ticket'), own.quantity('former:ticket')], [99n, 0n])
  t.equal(vault.quantity('silo_mesh_test:ticket'), 11n)
  t.equal(vault.quantity('minecraft:diamond'), 1n)
  const { entries } = await node.ledger.search({ by: 'machine:(5,3,1)' })
  t.match(entries, [{ type: 'withdraw', storage: 'vault:sam' }], 'a refill is a machine in the ledger')
  const takers = operations().flatMap(({ by, machine, op }) =>
    op === 'take' ? [`${String(by).split(':')[0]} ${machine}`] : [],
  )
  t.same(new Set(takers), new Set(['sam undefined', 'machine refill']), 'only a refill names a machine')

  const [restarted] = await Promise.all([linesOf(command), takeDeposit('ida', 'taken after the restart')])
  t.match(restarted.at(-1), /rolled back is corrected/, restarted.join(' '))
})
