import { writeFile } from 'node:fs/promises'
import t from 'tap'
import { labelOf } from '../../src/base/model/items/item-label.js'
import { printDoubts } from '../../src/cli/rollback/print-findings.js'
import { coreOf } from '../../src/node/internals.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { until } from '../until.js'
import { temporaryDirectory } from './harness.js'
import { Running } from './running.js'
import { serve, servedAlone, servedThree } from './served.js'

const STEVE = { by: 'player:steve' }
const FILLING = `lore=["${'x'.repeat(2_000)}"]`
const linesOf = (text: string) => text.trim().split('\n')

t.test('ledger: says when it cuts, pages, sums and takes a range', async (t) => {
  const { node, run, json } = await servedAlone(t)
  for (let line = 0; line < 2_100; line++) node.storage(`chest-${line % 3}`).deposit('diamond', 2, STEVE)
  node.storage('chest-0').tryWithdraw('diamond', 5, { by: 'player:alex' })
  await node.flush()
  t.match((await run(['ledger'])).stderr, /older lines are left out/)
  t.notMatch((await run(['ledger', '--limit', '2101'])).stderr, /left out/)
  const first = await run(['ledger', '--all', '--limit', '2050'])
  const second = await run(['ledger', '--before', /--before (\S+)/.exec(first.stderr)![1]!])
  t.same([linesOf(first.stdout).length, linesOf(second.stdout).length, second.stderr], [2_050, 51, ''])
  t.equal((await run(['ledger', '--all', '--until', '1h'])).stdout, '')
  t.match(await run(['ledger', '--since', '1h', '--until', '2h']), { exitCode: 64, stderr: /ends before/ })

  const { stdout } = await run(['ledger', '--sum', 'player'])
  t.match(stdout, /player:steve +│ minecraft:diamond │ 4200 +│ 0 +│ \+4200 [\s\S]*player:alex .* -5 /)
  t.match(await json(['ledger', '--sum', 'storage']), { sums: [{ net: '1400' }, {}, { net: '1395' }] })
  t.match((await run(['ledger', '--sum', 'player,storage', '--limit', '1'])).stderr, /1 largest of 4/)
  t.match(await run(['ledger', '--sum', 'who']), { exitCode: 64 })
})

t.test('a person reads money with decimals and large items with names, and JSON has neither', async (t) => {
  const { node, run, json } = await servedAlone(t, { itemScales: { 'shop:coins': 2 } })
  t.match(await run(['storage', 'deposit', 'bank', 'shop:coins', '1234.5', '--by', 'steve']), {
    stdout: 'deposited 1234.50 shop:coins; bank now holds 1234.50\n',
  })
  t.match((await run(['storage', 'withdraw', 'bank', 'shop:coins', '9999.00'])).stderr, /in units of 0\.01/)
  t.match(await run(['storage', 'deposit', 'bank', 'diamond', '1.5']), { exitCode: 64 })
  await node.storage('bank').deposit(`shulker_box[custom_name="Loot\\u001b[31m",${FILLING}]`, 1, STEVE)
    .durable
  const rollback = ['rollback', '--storage', 'bank', '--since', '1h', '--dry-run']
  for (const words of [
    ['storage', 'show', 'bank'],
    ['ledger'],
    ['ledger', '--all'],
    ['ledger', '--sum', 'item'],
    rollback,
  ]) {
    const { stdout } = await run(words)
    t.match(stdout, /shop:coins.*1234\.50/, words.join(' '))
    t.match(stdout, /shulker_box#\w{40} \(Loot\\u001b\[31m\)/)
  }
  t.match(await json(['ledger', '--by', 'steve', '--exact']), { amount: '123450' })

  t.equal(labelOf(`stick[custom_name='{"text":"A","extra":["B"]}']`), 'AB')
  t.equal(labelOf('written_book[written_book_content={title:{raw:"Diary"}}]'), 'Diary')
  t.equal(labelOf(`stick{display:{Name:'"Old"'}}`), 'Old')
  t.match(labelOf(`stick[${FILLING}]`), /^\{lore:\["x{40}…$/)
})

t.test('rollback: shows, asks, acts, lists and undoes; an import goes by its id', async (t) => {
  const { node, run, json } = await servedAlone(t)
  const vault = node.storage('vault')
  vault.deposit('diamond', 100, STEVE)
  vault.tryWithdraw('diamond', 30, { by: 'player:alex' })
  node.storage('bank').deposit('emerald', 9)
  node.storage('bank').tryWithdraw('emerald', 4, STEVE)
  const words = ['rollback', '--by', 'Steve', '--since', '1h']
  const refused = await run(words, { stdin: 'n\n' })
  t.match(refused, { exitCode: 77, stderr: /Go ahead\?/ })
  t.match(refused.stdout, /^Rollback [0-9a-f]{12}, of the operations by Steve from \S+Z until \S+Z\n/)
  t.match(refused.stdout, /This creates 4 minecraft:emerald, because whoever withdrew them still holds them/)
  t.match(refused.stdout, /It cannot reverse:[\s\S]*30 .*no longer holds them.*player:alex: 30/)
  t.match(await run([...words, '--into', 'mailbox', '--dry-run']), {
    stderr: /--into redirects only deposits/,
  })
  t.same([vault.quantity('diamond'), (await json(['rollback', '--list'])).rollbacks], [70n, []])

  const done = await run(words, { stdin: 'y\n' })
  t.match(done, { exitCode: 1, stdout: /Made 1 of 2 changes in full, and 1 in part[\s\S]*Not reversed/ })
  const id = /--undo (\w+)/.exec(done.stdout)![1]!
  t.match((await run(['rollback', '--list'])).stdout, new RegExp(`${id}.*items were gone`))
  t.match(await run([...words, '--item', 'diamond']), {
    exitCode: 1,
    stdout: `already rolled back by ${id}, which did not find all of the items: silo-mesh rollback --resume ${id}`,
  })
  t.match(await run(['rollback', '--by', 'stve', '--since', '1h']), { stdout: /^No operation matches/ })
  t.match((await run(['storage', 'supply'])).stderr, `rollbacks have reversed: ${id} (of Steve)`)
  t.notMatch((await run(['storage', 'supply'])).stdout, /rollback:/)
  t.match(await json(['rollback', '--undo', id, '--yes']), { applied: true, plans: [{ id, action: 'undo' }] })
  t.same([vault.quantity('diamond'), node.storage('bank').quantity('emerald')], [70n, 5n])

  const file = `${await temporaryDirectory(t)}/rows.csv`
  await writeFile(file, 'storage,item,quantity\nvault,diamond,11\nchest,dirt,3\n')
  const imported = ['rollback', '--import', (await json(['storage', 'import', file])).id, '--yes']
  t.match(await run(imported), { exitCode: 0, stdout: /Made 2 of 2/ })
  t.match(await run(imported), { exitCode: 0, stdout: /already rolled back by \w+\.\nThere is nothing more/ })
  t.match((await run(['storage', 'import', file])).stderr, /that import was rolled back.*--undo/)
  t.same([vault.quantity('diamond'), node.storage('chest').quantity('dirt')], [70n, 0n])
  for (const bad of [
    ['--by', 'steve'],
    ['--since', '1h'],
    ['--import', 'x'],
    ['--by', 'steve', '--by', 'eve', '--since', '1h'],
    ['--by', 'steve', '--since', '2026-02-31'],
    ['--by', 'steve', '--since', '2999-01-01T10:00'],
    ['--undo', id, '--by', 'steve'],
  ])
    t.match(await run(['rollback', ...bad]), { exitCode: 64 })
})

t.test('a theft on a server that has left is shown, and rolled back into a mailbox', async (t) => {
  const { a, b, c } = await servedThree(t, (name) => ({ keeper: name === 'a' }))
  c.node.storage('mule').deposit('diamond', 5, STEVE)
  c.node.storage('pipe').deposit('dirt', 1, { by: 'machine:pump' })
  const left = await c.run(['leave', '--yes'])
  t.match(left, { exitCode: 0 })
  t.notMatch(left.stderr, /ledger/)
  await until(() => coreOf(b.node).durableState.partitions.gone.retired.has('c'))
  const shown = await b.run(['ledger', '--all', '--by', 'steve'])
  t.match(shown, {
    exitCode: 0,
    stdout: /^\S+ {2}c +deposit +mule.*\n$/,
    stderr: /^c had machines, whose lines/,
  })
  const words = ['rollback', '--by', 'steve', '--since', '1h']
  t.match(
    (await b.run([...words, '--dry-run'])).stdout,
    /This destroys 5 minecraft:diamond\. No inventory.*--into/,
  )
  const done = await b.run([...words, '--into', 'mailbox', '--yes'])
  t.match(done, { exitCode: 0, stdout: /Made 2 of 2/ })
  t.notMatch(done.stdout, /destroys/)
  t.same(
    ['mule', 'mailbox'].map((id) => b.node.storage(id).quantity('diamond')),
    [0n, 5n],
  )

  await b.node.stop()
  t.match(await a.run(['ledger', '--all']), {
    exitCode: 75,
    stderr: /b did not answer.*copy on a, and may be missing since/,
  })
})

t.test('rollback: skips what a save can undo, or waits for the save', async (t) => {
  const { dataDir, node, run } = await servedAlone(t)
  const scope = { player: 'steve' }
  await node.checkpoints.begin(scope).durable
  node.storage('vault').deposit('diamond', 8, { ...STEVE, scope })
  const words = ['rollback', '--by', 'steve', '--since', '1h', '--yes']
  t.match(await run(words), {
    exitCode: 75,
    stdout: /Skipped for now[\s\S]*-8 .*a save can still undo it[\s\S]*add --wait 1m.*saves settle --player/,
    stderr: /To finish later: silo-mesh rollback --by steve --since \S+Z --until \S+Z -d \S+\n/,
  })
  node.storage('chest').deposit('diamond', 1, STEVE)
  t.match(await run([...words, '--into', 'mailbox']), { exitCode: 75, stderr: /--into waits/ })
  // In a process of its own, which nothing but the wait keeps alive.
  const waiting = new Running(t, [...words, '--wait', '2m', '--data-dir', dataDir])
  await until(() => waiting.stderr.includes('waiting'))
  const { durable, mark } = node.checkpoints.begin(scope)
  await durable
  node.checkpoints.commit(mark)
  t.equal(await waiting.exit, 0)
  t.equal(node.storage('vault').quantity('diamond'), 0n)
})

t.test('rollback: lists the moves that a save may have undone in a gap', async (t) => {
  const { node, run } = await servedAlone(t)
  const scope = { player: 'steve' }
  const { durable, mark } = node.checkpoints.begin(scope)
  await durable
  await node.storage('vault').deposit('diamond', 8, { ...STEVE, scope }).durable
  await until(() => coreOf(node).durableState.ledger!.counts.total > 0)
  const ledger = coreOf(node).durableState.ledger!
  t.capture(ledger, 'record', (line) => ledger.miss('overload', 1, [line]))
  await node.checkpoints.reconcile({ scope, mark }, 'undo')
  t.match(await run(['rollback', '--by', 'steve', '--since', '1h', '--yes']), {
    exitCode: 0,
    stdout: /Left out, because a save may have undone[\s\S]*vault .*-8[\s\S]*Nothing has changed/,
    stderr: /has a gap in its ledger \(overload/,
  })
})

t.test('rollback: says from when until when a crash may have lost lines', async (t) => {
  const gap = { server_id: 'a', cause: 'crash', since_ms: 60_000, time_ms: 120_000 }
  const lines: string[] = []
  printDoubts({ write: (line: string) => void lines.push(line) }, { doubts: [gap] } as never)
  t.match(lines[0], /operations from 1970-01-01T00:01:00\S*Z until 1970-01-01T00:02:00\S*Z may be missing/)
})

t.test('rollback: says what to do if the only voter runs, but most servers do not', async (t) => {
  const member = { role: 'member' } as const
  const { a, b, c } = await new LoopbackMesh(t).linked({
    a: { found: true, ledger: {} },
    b: member,
    c: member,
  })
  const { run } = await serve(a)
  await until(() => a.raft.view()?.role, { is: 'leader' })
  await Promise.all([b.stop(), c.stop()])
  t.match(await run(['rollback', '--by', 'steve', '--since', '1h', '--yes', '--timeout-ms', '2000']), {
    exitCode: 75,
    stderr:
      /needs answers from 2 servers, and has got 1[\s\S]*`silo-mesh members -d \S+` does not show as alive/,
  })
})

t.test("ledger: says that a container's latest moves may be missing, but not a player's", async (t) => {
  const { run } = await servedAlone(t)
  t.match((await run(['ledger', '--all', '--by', 'machine:pump'])).stderr, /only after its next save/)
  t.notMatch((await run(['ledger', '--all', '--by', 'steve'])).stderr, /next save/)
})
