import { writeFile } from 'node:fs/promises'
import t from 'tap'
import { freePort } from '../../src/platform/free-port.js'
import { until } from '../until.js'
import { json, silo, temporaryDirectory } from './harness.js'
import { Running } from './running.js'
import { RunningHere } from './running-here.js'

t.test('two servers on one machine, as an operator runs them', async (t) => {
  const root = await temporaryDirectory(t)
  const one = ['--data-dir', `${root}/one`]
  const two = ['--data-dir', `${root}/two`]
  t.equal(
    (await silo(['init', '--cluster', 'sky', '--server', 'one', '--listen', '127.0.0.1:0', ...one])).exitCode,
    0,
  )
  const first = new Running(t, ['join', '--json', ...one])
  t.match(await first.next(), { server_id: 'one', cluster_id: 'sky', process_id: first.child.pid })

  const { token } = await json(['invite', ...one])
  const second = new Running(t, ['join', '-', '--server', 'two', '--json', ...two], {}, `${token}\n`)
  t.match(await second.next(), { server_id: 'two', cluster_id: 'sky' })
  await until(async () => (await json(['status', ...one])).links, { is: 1 })
  const membersOf = async (): Promise<unknown[]> => (await json(['members', ...two])).members ?? []
  await until(async () => (await membersOf()).length, { is: 2 })
  t.match(await membersOf(), [
    { server_id: 'one', self: false, linked: true },
    { server_id: 'two', self: true },
  ])

  const watch = new Running(t, ['watch', '--json', ...two])
  t.match(await watch.next(), { type: 'watching', server_id: 'two' })
  const huge = '123456789012345678901234567890'
  const deposit = await json([
    'storage',
    'deposit',
    'vault',
    'minecraft:diamond',
    huge,
    '--level',
    'STRONG',
    ...one,
  ])
  t.match(deposit, { storage: 'vault', world: null, amount: huge, quantity: huge, level: 'STRONG' })
  t.match(await watch.next(), { type: 'change', storage: 'vault', item: 'minecraft:diamond', quantity: huge })
  await until(
    async () => (await silo(['storage', 'withdraw', 'vault', 'minecraft:diamond', '7', ...two])).exitCode,
    { is: 0 },
  )
  const left = (BigInt(huge) - 7n).toString()
  t.strictSame(await json(['storage', 'show', 'vault', '--level', 'QUORUM', ...one]), {
    storage: 'vault',
    world: null,
    items: [{ item: 'minecraft:diamond', text: null, quantity: left, attainable: left }],
  })
  t.strictSame(await json(['storage', 'list', ...two]), {
    storages: [{ storage: 'vault', world: null, items: 1, quantity: left }],
  })
  for (const command of [['status'], ['members'], ['storage', 'list'], ['storage', 'show', 'vault']]) {
    const { exitCode, stdout, stderr } = await silo([...command, ...one])
    t.equal(exitCode, 0)
    t.not(stdout, '')
    t.equal(stderr, '', 'no chatter')
  }

  const change = (...words: string[]) => silo(['storage', ...words, ...two])
  t.match(await change('withdraw', 'vault', 'minecraft:stone', '1'), { exitCode: 77, stderr: /only 0/ })
  t.match(await change('deposit', 'vault', 'st%ne', '1'), { exitCode: 64, stderr: /item id "st%ne"/ })
  t.match(await change('deposit', "Bob's \u202echest", 'stone[damage=5]', '1'), {
    exitCode: 0,
    stdout: /Bob's \\u202echest now holds 1/,
  })
  t.match(await change('show', "Bob's \u202echest"), { stdout: /minecraft:stone\[damage=5\]/ })
  const chest = (...words: string[]) => json(['storage', 'show', "Bob's \u202echest", ...words, ...two])
  await change('deposit', "Bob's \u202echest", 'minecraft:dirt', '9')
  const dirt = { item: 'minecraft:dirt', quantity: '9', attainable: '9' }
  t.match(await chest('--components', 'damage=5', '--items', 'minecraft:s*'), { items: { length: 1 } })
  t.match(await chest('--has', 'damage', '--prefix', 'minecraft:d'), { items: { length: 0 } })
  t.match(await chest('--sort', 'quantity'), { items: [dirt, {}] })
  const page = await chest('--sort', 'quantity', '--limit', '1')
  t.strictSame(page.items, [dirt])
  const last = await chest('--sort', 'quantity', '--limit', '1', '--after', String(page.next))
  t.match(last, { items: [{ item: 'minecraft:stone{damage:5}' }], next: null })
  const swords = new Running(t, ['watch', '--items', '*_sword', '--json', ...two])
  t.match(await swords.next(), { type: 'watching' })
  await change('deposit', 'vault', 'minecraft:gravel', '1')
  await change('deposit', 'armoury', 'iron_sword', '2')
  t.match(await swords.next(), { storage: 'armoury', item: 'minecraft:iron_sword', quantity: '2' })
  await change('withdraw', 'vault', 'minecraft:gravel', '1')
  const book = `written_book[pages=["${'x'.repeat(2_000)}"]]`
  t.match(await change('deposit', 'library', book, '2'), { exitCode: 0 })
  t.match(await change('show', 'library'), { stdout: /minecraft:written_book#[0-9a-f]{40} .* 2 / })
  const library = await json(['storage', 'show', 'library', ...two])
  const [stored] = library.items as unknown as Record<string, string>[]
  t.match(stored, { text: /^minecraft:written_book\{pages:\["x{2000}"\]\}$/, quantity: '2' })
  t.match(await change('withdraw', 'library', stored!.item!, '1'), { exitCode: 0, stdout: /holds 1/ })
  t.match(await change('show', 'vault', '--items', 'No Item'), { exitCode: 64, stderr: /item id/ })
  t.match(await change('show', 'vault', '--components', 'damage'), { exitCode: 64 })
  t.match(await change('deposit', 'vault', 'minecraft:stone', '0'), { exitCode: 64, stderr: /positive/ })
  t.match(await change('deposit', ' ', 'minecraft:stone', '1'), { exitCode: 64, stderr: /storage id/ })
  t.match(await change('deposit', 'vault', 'a:b', '9'.repeat(161)), { exitCode: 64 })
  t.match(await change('deposit', 'vault', 'a:b', '1', '--world', 'nether'), {
    exitCode: 77,
    stderr: /nether/,
  })
  t.match(await silo(['join', ...two]), { exitCode: 75, stderr: /in use/ }, 'one process a data directory')
  const { items } = await json(['storage', 'show', 'vault', ...two])
  t.strictSame(
    items,
    [{ item: 'minecraft:diamond', text: null, quantity: left, attainable: left }],
    'nothing has changed',
  )

  watch.child.kill('SIGINT')
  t.equal(await watch.exit, 0, 'Ctrl-C is how a watch ends')
  second.child.kill('SIGTERM')
  t.equal(await second.exit, 0, `stopped properly: ${second.stderr}`)
  t.match(await silo(['status', ...two]), { exitCode: 69, stdout: '' })

  const onlooker = new RunningHere(t, ['watch', '--json', ...one])
  await onlooker.next()
  first.child.kill('SIGKILL')
  await first.exit
  t.equal(await onlooker.exit, 69, 'the node is gone')
  for (const command of [['status'], ['members'], ['storage', 'list'], ['invite'], ['watch']])
    t.match(await silo([...command, ...one]), { exitCode: 69, stdout: '', stderr: /silo-mesh up/ })

  const again = new RunningHere(t, ['join', '--json', ...one], { variables: { SILO_MESH_TOKEN: token! } })
  await again.next()
  t.match(
    await json(['storage', 'show', 'vault', ...one]),
    { items: [{ quantity: left }] },
    'a kill loses nothing',
  )
  t.equal(await again.interrupt(), 0)
})

t.test('a newcomer that the mesh refuses says so to its operator', async (t) => {
  const root = await temporaryDirectory(t)
  const one = ['--data-dir', `${root}/one`]
  await silo(['init', '--cluster', 'sky', '--server', 'one', '--listen', '127.0.0.1:0', ...one])
  const first = new RunningHere(t, ['join', '--json', ...one])
  const { address } = await first.next()
  const other = ['--data-dir', `${root}/other`]
  await silo(['init', '--cluster', 'sky', '--server', 'other', '--listen', '127.0.0.1:0', ...other])
  const impostor = new RunningHere(t, ['join', '--json', ...other])
  await impostor.next()
  const { token } = await json(['invite', ...other])
  t.equal(await impostor.interrupt(), 0)
  // The other mesh's key, the first mesh's door.
  const { decodeToken, encodeToken } = await import('../../src/node/api/token.js')
  const forged = encodeToken({ ...decodeToken(token!), addresses: [String(address)] })
  await writeFile(`${root}/token`, forged)
  const stranger = new RunningHere(t, ['join', '-', '--server', 'two', '--data-dir', `${root}/two`], {
    stdin: forged,
  })
  t.equal(await stranger.exit, 77)
  t.match(stranger.stderr, /may belong to another mesh/)
  t.notMatch(stranger.stderr, forged.slice(20, 60))
  t.match(await json(['status', ...one]), { links: 0, members: 1 })
})

t.test("a supervisor's command line works at a second start, and invite waits for the first", async (t) => {
  const [first, second] = [await temporaryDirectory(t), await temporaryDirectory(t)]
  await silo(['init', '-c', 'sky', '-s', 'a', '-l', '127.0.0.1:0', '-d', first])
  new Running(t, ['up', '--json', '-d', first])
  const { stdout: token } = await silo(['invite', '--timeout-ms', '60000', '-d', first])
  const flags = ['--server', 'b', '--listen', `127.0.0.1:${await freePort()}`, '--json', '-d', second]
  for (const words of [
    ['join', token.trim(), ...flags],
    ['join', ...flags],
  ]) {
    const running = new Running(t, words)
    t.match(await running.next(), { server_id: 'b' })
    running.child.kill('SIGTERM')
    await running.exit
  }
  t.match(await silo(['join', ...flags, '--listen', '127.0.0.1:1']), {
    exitCode: 64,
    stderr: /--listen goes with a token/,
  })
})
