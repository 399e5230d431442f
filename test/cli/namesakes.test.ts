import t, { type Test } from 'tap'
import { inquiryFromTuple, inquiryToTuple } from '../../src/audit/core/inquiry-messages.js'
import { coreOf } from '../../src/node/internals.js'
import { PlanRecords } from '../../src/node/rollback/plan-records.js'
import { until } from '../until.js'
import { servedAlone, servedThree } from './served.js'

/** On b, each of three storages that are called guild has got diamonds from a player of its own. */
async function guilds(t: Test) {
  const { a, b } = await servedThree(t, () => ({ worlds: ['nether'] }))
  const storages = [
    b.node.storage('guild'),
    b.node.storage('Guild'),
    b.node.storage('guild', { world: 'nether' }),
  ]
  for (const [place, storage] of storages.entries())
    await storage
      .deposit('diamond', 10 + place, { by: `player:${'xyz'[place]}` })
      .reached('STRONG', { timeoutMs: 60_000 })
  return { a, b, left: () => storages.map((storage) => Number(storage.quantity('diamond'))) }
}

const SELECTIONS = {
  'player:x': ['--storage', 'guild'],
  'player:y': ['--storage', 'Guild'],
  'player:z': ['--storage', 'guild', '--world', 'nether'],
}

t.test('the ledger of a storage leaves out its namesakes', async (t) => {
  const { a, b } = await guilds(t)
  const check = async (where: string, served: typeof a, forms: readonly string[][]) => {
    for (const [player, selection] of Object.entries(SELECTIONS))
      for (const form of forms) {
        const { stdout } = await served.run(['ledger', ...selection, ...form])
        t.strictSame(stdout.match(/player:\w/g), [player], `${where}: ${[...selection, ...form].join(' ')}`)
      }
  }
  const ofAll = [['--all'], ['--sum', 'player']]
  await check('from another server', a, ofAll)
  for (const form of [[], ...ofAll])
    t.match(await a.run(['ledger', '--storage', 'GUILD', ...form]), { stderr: /exact id.*--world/ })
  t.match(await a.run(['ledger', '--all', '--world', 'nether']), { stderr: /name the storage too/ })

  const { reportRequests } = coreOf(b.node).auditor
  const searchHere = reportRequests.searchHere.bind(reportRequests)
  reportRequests.searchHere = (search) => searchHere({ ...search, world: undefined })
  await check('from a server that ignores the world', a, ofAll)

  await check('from its own server', b, [[]])
  await b.node.stop()
  await b.admin.close()
  await check('from the files', b, [[]])
})

t.test('so does its rollback, and a namesake can have one of its own', async (t) => {
  const { a, left } = await guilds(t)
  const rollBack = (selection: string[]) => a.run(['rollback', ...selection, '--since', '1h', '--yes'])
  t.match(await rollBack(SELECTIONS['player:z']), { exitCode: 0, stdout: /in guild \(nether\)/ })
  await until(() => left()[2] === 0)
  t.strictSame(left(), [10, 11, 0])
  const { stdout } = await rollBack(SELECTIONS['player:x'])
  await until(() => left()[0] === 0)
  t.strictSame(left(), [0, 11, 0])

  const [, id] = /Rollback (\S+),/.exec(stdout)!
  const { writes } = new PlanRecords(a.node, id!)
  t.equal(writes.read(`${id}/rows-0/0`), undefined, 'version 0.10.0 finds no rows to resume')
  t.match(
    writes.read(`${id}/one-storage-rows-0/0`),
    /^rollback \[\["guild","minecraft:diamond","-10",\d+\]\]$/,
  )
})

t.test('the bytes of a search for one storage, and of a question about transfers', async (t) => {
  const search = { type: 'ledger', storage: 'guild', world: '', limit: 5 } as const
  const tuple = inquiryToTuple(1, search)
  t.strictSame(tuple.slice(2), [
    17,
    null,
    'guild',
    null,
    0,
    false,
    5,
    null,
    false,
    null,
    null,
    null,
    false,
    0,
    null,
    null,
    null,
    null,
    '',
  ])
  t.equal((inquiryFromTuple(tuple)!.inquiry as typeof search).world, '')
  t.strictSame(inquiryToTuple(1, { type: 'transfers', ids: ['x'] }), [19, 1, 25, ['x']])
})

t.test('both commands refuse a storage on a server that would select its namesakes', async (t) => {
  const { node, run } = await servedAlone(t)
  const members = node.members.list().map((member) => ({ ...member, version: '0.10.0' }))
  t.capture(node.members, 'list', () => members)
  for (const [command, ...form] of [
    ['ledger'],
    ['ledger', '--all'],
    ['ledger', '--sum', 'player'],
    ['ledger', '--world', 'nether'],
    ['rollback', '--yes'],
    ['rollback', '--world', 'nether', '--yes'],
  ])
    t.match(await run([command!, '--storage', 'guild', '--since', '1h', ...form]), {
      stdout: /^$/,
      stderr: /runs 0\.10\.0.*Restart it/,
    })
  t.match(await run(['ledger', '--by', 'steve']), { exitCode: 0 })
})
