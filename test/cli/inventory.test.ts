import { execFile } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { contentHash } from '../../src/base/util/content-hash.js'
import { type NumberRules, readQuantity } from '../../src/cli/inventory/quantity-text.js'
import { PartitionImport } from '../../src/node/imports.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { ROOT } from '../project.js'
import { until } from '../until.js'
import { silo, temporaryDirectory } from './harness.js'
import { Running } from './running.js'
import { contentsOf, serve, servedAlone, servedThree } from './served.js'

async function saved(t: Test, content: string | Uint8Array): Promise<string> {
  const path = join(await temporaryDirectory(t), 'items.csv')
  writeFileSync(path, content)
  return path
}

t.test('quantities are read as spreadsheets write them, and never guessed', async (t) => {
  const read = (text: string, rules: Partial<NumberRules> = {}, scale?: number) =>
    readQuantity(text, { mark: undefined, doubtsComma: false, decimals: false, ...rules }, scale)
  for (const text of [
    '1000',
    '1,000',
    '1000.0',
    '1000,00',
    '1,000.00',
    '1.000,00',
    '1 000',
    '1\u202f000',
    "1'000",
    '+01000',
  ])
    t.equal(read(text), '1000', text)
  t.equal(read('1.000.000'), '1000000')
  t.equal(read('1.000', { mark: ',' }), '1000')
  t.equal(read('1.000', { mark: '.' }), '1')
  t.equal(read('12.3', { decimals: true }, 2), '1230')
  t.equal(read('12', { decimals: true }, 2), '1200')
  t.equal(read('12', {}, 2), '12')
  t.throws(() => read('1.000'), /--decimal-mark/)
  t.throws(() => read('1,000', { doubtsComma: true }), /--decimal-mark/)
  t.throws(() => read('12.00', {}, 2), /--decimals/)
  t.throws(() => read('1.5'), /not a whole number/)
  t.throws(() => read('1,00,0'), /not a number/)
  t.throws(() => read('1.2E+15'), /exponent/)
  t.throws(() => read('-3'), /negative/)
})

t.test('a JSON number with decimals is read as the same text in a CSV file is', async (t) => {
  const a = await servedAlone(t, { itemScales: { 'shop:coins': 2 } })
  const rows = [
    '{"storage":"a 1.0","item":"shop:coins","quantity":12.00}',
    '{"storage":"a 1.0","item":"dirt","quantity":64.000}',
  ]
  const words = ['storage', 'import', await saved(t, rows.join('\n'))]
  t.match((await a.json(words)).problems, { length: 1, 0: { line: 1, problem: /pass --decimals/ } })
  t.match(await a.json([...words, '--decimals', '--decimal-mark', ',']), { items: /^1264$/ })
})

t.test(
  '--round takes the balances of floating-point sums, and says by how much it changes them',
  async (t) => {
    const a = await servedAlone(t, { itemScales: { 'shop:coins': 2 } })
    const balances = ['250.0', '12.3600000000000358', '900.7099999999999992', '0.0050', '3.5E-15', '0E-16']
    const rows = balances.map((text, index) => `bank:${index},shop:coins,${text}`)
    const file = await saved(t, ['storage,item,quantity', ...rows, 'chest,dirt,1.4'].join('\n'))
    const words = ['storage', 'import', file, '--decimals']
    const refused = await a.run(words)
    t.equal(refused.stderr.match(/pass --round/g)?.length, 6)
    t.strictSame((await a.json([...words, '--round', '--dry-run'])).rounded, [
      { item: 'shop:coins', rows: 4, net: '0.0049999999999615', largest: '0.005' },
      { item: 'minecraft:dirt', rows: 1, net: '-0.4', largest: '0.4' },
    ])
    t.match(
      (await a.run([...words, '--round'])).stderr,
      /4 of the rows of shop:coins.* 0\.005, .* 0\.00499+615\n/,
    )
    t.strictSame(
      balances.map((_, index) => a.node.storage(`bank:${index}`).quantity('shop:coins')),
      [25_000n, 1_236n, 90_071n, 1n, 0n, 0n],
    )
  },
)

t.test('the same rows are the same import, however the file was saved', async (t) => {
  const a = await servedAlone(t, { worlds: ['Höhle'] })
  const plain = 'storage,item,quantity,world\nvault,diamond,1000,\nchest,dirt,64,Höhle\n'
  const { id } = await a.json(['storage', 'import', await saved(t, plain), '--dry-run'])
  t.same(contentsOf(a.node), [], 'a dry run changes nothing')
  for (const [index, content] of [
    plain,
    '\ufeffInventory of 2026\r\n\r\nWorld;QUANTITY; Item ;Storage;note\r\n;1000;diamond;vault;x\r\n;;;;\r\nHöhle;64,0;dirt;chest;\r\n',
    Buffer.from(
      '\ufeffstorage\titem\tquantity\tworld\rvault\tdiamond\t1,000\rchest\tdirt\t64.0\tHöhle',
      'utf16le',
    ),
    '{"storage":"vault","item":"diamond","quantity":1000,"world":null}\n\n{"Storage":"chest","item":"dirt","quantity":"64","world":"Höhle"}',
  ].entries())
    t.match(await a.json(['storage', 'import', await saved(t, content)]), {
      id,
      rows: 2,
      rows_added: index === 0 ? 2 : 0,
    })
  const latin = await saved(t, Buffer.from(plain, 'latin1'))
  t.match(await a.run(['storage', 'import', latin]), { exitCode: 64, stderr: /line 3 is not UTF-8/ })
  t.match(await a.json(['storage', 'import', latin, '--encoding', 'windows-1252']), { id, rows_added: 0 })
  t.equal(a.node.storage('vault').quantity('diamond'), 1000n)
  for (const rows_added of [2, 0])
    t.match(await a.json(['storage', 'import', await saved(t, plain), '--again', 'june']), { rows_added })
  t.equal(a.node.storage('chest', { world: 'Höhle' }).quantity('dirt'), 128n)
  t.match(await a.run(['ledger']), { stdout: new RegExp(`deposit .* 1000 +import:${id.slice(0, 12)}`) })
})

t.test('an encoding is read as it is named, and never guessed', async (t) => {
  const a = await servedAlone(t, {})
  const rows = (storage: string) => `storage,item,quantity\n${storage},dirt,1\n`
  for (const [storage, encoding, bytes] of [
    ['€’œ', 'windows-1252', Buffer.from(rows('\x80\x92\x9c'), 'latin1')],
    ['Мир', 'windows-1251', Buffer.from(rows('\xcc\xe8\xf0'), 'latin1')],
    ['vault', 'utf-16le', Buffer.from(rows('vault'), 'utf16le')],
    ['café', 'utf-16le', Buffer.from(rows('café'), 'utf16le')],
  ] as const) {
    const words = ['storage', 'import', await saved(t, bytes)]
    const cause = encoding === 'utf-16le' ? 'has zero bytes' : 'is not UTF-8'
    t.match(await a.run(words), { exitCode: 64, stderr: new RegExp(`${cause}.*--encoding .*${encoding}`) })
    t.match(await a.run([...words, '--encoding', 'klingon']), { exitCode: 64, stderr: /klingon is unknown/ })
    await a.json([...words, '--encoding', encoding])
    t.equal(a.node.storage(storage).quantity('dirt'), 1n)
  }
  await a.json(['storage', 'import', await saved(t, `\ufeff${rows('Höhle')}`), '--encoding', 'windows-1252'])
  t.equal(a.node.storage('Höhle').quantity('dirt'), 1n, 'a byte order mark outweighs the option')
})

t.test('every bad line is named, and nothing is imported', async (t) => {
  const a = await servedAlone(t, { worlds: ['nether'] })
  const lines = [
    'Title',
    'storage,item,quantity,world',
    'ok,dirt,1',
    '"two\nlines",dirt,1',
    '',
    'a,dirt,1.5',
    'a,di rt,1',
    'a,dirt,1,end',
    'a,dirt,1,,000',
    '"a,dirt,1',
  ]
  const { problems } = await a.json(['storage', 'import', await saved(t, lines.join('\n'))])
  t.same(
    problems.map(({ line }: { line: number }) => line),
    [4, 7, 8, 9, 10, 11],
  )
  for (const [content, stderr] of [
    ['a,dirt,1\n', /no header/],
    ['\n', /the file is empty/],
    [
      '# chests\n{"storage":"a","item":"dirt","quantity":1}',
      /line 1: it is not one JSON object: .* comments/,
    ],
    ['item,quantity\ndirt,1', /line 1: the storage is missing: add a column/],
    ['storage,item,quantity\na,dirt,1\nTotal,,1', /line 3: the item is empty: .* a total/],
    ['storage,item,quantity,world\na,dirt,1,NETHER', /write "nether" if you mean that one/],
    ['storage,item,quantity,note\na,dirt,1,500\nb,dirt,1,500,', /line 3: .* put quotes[\s\S]* 1 bad line/],
    ['storage,item,quantity,wrold\na,dirt,1,end', /Did you mean world/],
    ['storage,item,count,quantity\n', /two columns give the quantity/],
    ['{"storage":"a","item":"dirt","quantity":9007199254740993}', /line 1: .* write it in quotes/],
  ] as const)
    t.match(await a.run(['storage', 'import', await saved(t, content)]), { exitCode: 64, stderr })
  t.same(contentsOf(a.node), [])
  const trailing = await saved(t, 'storage,item,quantity,slot\na,dirt,1,500,\nb,dirt,2,7,')
  t.match(await a.json(['storage', 'import', trailing]), { items: '3' }, 'every row may end with a comma')
})

t.test('importing an export gives the same items, and a spreadsheet sees only text', async (t) => {
  const from = await servedAlone(t, { worlds: ['=end'] })
  for (const name of [
    '=1+1',
    "'=1+1",
    "'tis",
    '@a',
    '007',
    '1-2',
    ' padded ',
    'a,"b";=c',
    'TRUE',
    '世界\u200d',
    'storage',
    'NULL',
    '2-Mar',
    '76561198000000000',
  ])
    from.node.storage(name).deposit('dirt', 3)
  const vault = from.node.storage('vault', { world: '=end' })
  vault.deposit('gold_ingot', 10n ** 30n + 1n)
  vault.deposit({ id: 'book', components: { text: 'a "b",\n\\c\u202e'.repeat(300) } }, 2)
  for (const name of ['all.csv', 'all.jsonl']) {
    const path = join(await temporaryDirectory(t), name)
    t.match(await from.run(['storage', 'export', '-o', path]), {
      exitCode: 0,
      stderr: /exported 16 rows\b.*\nnot included: capacities.*anchors/,
    })
    const to = await servedAlone(t, { worlds: ['=end'] })
    t.match(await to.run(['storage', 'import', path]), { exitCode: 0 })
    t.same(contentsOf(to.node), contentsOf(from.node), name)
    const format = name.split('.')[1]!
    t.equal((await from.run(['storage', 'export', '--format', format])).stdout, readFileSync(path, 'utf8'))
  }
  t.equal(
    (await from.run(['storage', 'export', '=1+1', '007'])).stdout,
    "\ufeffstorage,item,quantity,world\n'=1+1,minecraft:dirt,3,\n'007,minecraft:dirt,3,\n",
  )
  t.match(await from.run(['storage', 'export', '--world', '=end']), {
    stdout: /gold_ingot,'10{29}1,'=end/,
    stderr: /2 rows/,
  })
  t.match(await from.run(['storage', 'export', 'valt']), { exitCode: 77, stderr: /Did you mean vault/ })
})

t.test('an import whose server is killed halfway takes effect once', async (t) => {
  const rows = Array.from(
    { length: 30_000 },
    (_, index) => `player-${index % 1000},item_${Math.floor(index / 1000)},${1 + (index % 64)}`,
  )
  const path = await saved(t, `storage,item,quantity\n${rows.join('\n')}`)
  const words = ['--data-dir', await temporaryDirectory(t)]
  await silo(['init', '-c', 'sky', '-s', 'a', '-l', '127.0.0.1:0', ...words])
  const first = new Running(t, ['up', '--json', ...words])
  await first.next()
  const importing = silo(['storage', 'import', path, ...words])
  await until(
    async () => JSON.parse((await silo(['status', '--json', ...words])).stdout).partitions[0].entries > 1_000,
  )
  first.child.kill('SIGKILL')
  t.match(await importing, { exitCode: 69, stderr: /Repeat the same command/ })
  await first.exit

  await new Running(t, ['up', '--json', ...words]).next()
  t.match(await silo(['storage', 'import', path, ...words]), {
    exitCode: 0,
    stdout: /the other \d+ were imported before/,
  })
  const exported = (await silo(['storage', 'export', ...words])).stdout.trim().split('\n').slice(1)
  t.same(exported.sort(), rows.map((row) => `${row.replace(',', ',minecraft:')},`).sort())
})

t.test('an import is remembered by other servers, and for much longer than operation ids', async (t) => {
  const path = await saved(t, 'storage,item,quantity\nvault,diamond,5\n')
  const { a, b, c } = await servedThree(t)
  t.match(await a.json(['storage', 'import', path, '--timeout-ms', '60000']), { rows_added: 1 })
  t.match(await b.json(['storage', 'import', path, '--timeout-ms', '60000']), { rows_added: 0 })
  await c.node.stop()
  t.match(await b.run(['storage', 'import', path, '--timeout-ms', '200']), {
    exitCode: 75,
    stderr: /pass --local/,
  })
  t.match(await b.json(['storage', 'import', path, '--local']), { rows_added: 0 })

  const real = createRealEnvironment()
  let skippedMs = 0
  const clock = {
    wallMs: () => real.clock.wallMs() + skippedMs,
    monotonicMs: () => real.clock.monotonicMs() + skippedMs,
  }
  const options = { environment: { ...real, clock }, operationRetentionMs: 60_000, retentionMs: 500 }
  const alone = await serve(await new LoopbackMesh(t).start('alone', options))
  const vault = alone.node.storage('vault')
  await vault.deposit('dirt', 1, { operationId: 'ordinary' }).durable
  t.match(await alone.json(['storage', 'import', path]), { rows_added: 1 })
  skippedMs = 8 * 24 * 3_600_000
  await until(() => vault.deposit('dirt', 1, { operationId: 'ordinary' }) && vault.quantity('dirt') === 2n)
  t.match(await alone.json(['storage', 'import', path]), { rows_added: 0 })
  t.equal(vault.quantity('diamond'), 5n)
})

t.test('doctor, the audit, a backup and an export count items in transit', async (t) => {
  const { a, b } = await servedThree(t, (name) => ({ worlds: [name] }))
  await b.node.storages.create({ id: 'box', world: 'b', capacity: { items: 1 } })
  const end = { storage: 'box', ownWorld: true, position: { x: 0, y: 0, z: 0 } }
  const from = await a.node.anchors.create({ ...end, world: 'a' })
  const to = await a.node.anchors.create({ ...end, world: 'b' })
  a.node.storageOf(from).deposit('stone', 10)
  const words = ['transfer', 'create', from.id, to.id, '--item', '*', '--leave-in-storage', '4']
  const { id, leave_in_storage } = await a.json(words)
  t.equal(leave_in_storage, 4)
  t.match(await a.run(['transfer', 'show', id]), { stdout: /leaving 4 of each/ })
  await until(() => a.node.storageOf(from).quantity('stone'), { is: 4n })
  await until(() => b.node.storageOf(to).quantity('stone'), { is: 1n })
  await until(async () => (await b.json(['doctor'])).in_transit, { is: '5' })
  for (const command of ['doctor', 'audit'])
    t.match(await b.run([command]), { stdout: /^5 items are in transit/m }, command)
  t.match(await b.run(['backup', 'create', t.testdir()]), { stdout: /1 items in .*, and 5 in transit/ })
  t.match(await b.run(['storage', 'list']), { stderr: /not included.*the worlds a \(on a\), c \(on c\)/ })
  const exported = async ({ run }: typeof a) => {
    const { stderr, stdout } = await run(['storage', 'export', '--format', 'jsonl'])
    return [stdout.match(/(?<="quantity":")\d+/g), /5 items in transit/.test(stderr)]
  }
  t.same(await exported(a), [['4'], false])
  t.same(await exported(b), [['1', '5'], true])
  const other = await servedAlone(t, { worlds: ['b'] })
  await other.json(['storage', 'import', await saved(t, (await b.run(['storage', 'export'])).stdout)])
  t.equal(other.node.storage('box', { world: 'b' }).quantity('stone'), 6n, 'an import loses none of them')
})

t.test('what clients and spreadsheets do to names is undone, or refused with its cause', async (t) => {
  const a = await servedAlone(t)
  const importing = async (text: string, ...flags: string[]) =>
    a.run(['storage', 'import', await saved(t, text), ...flags])
  for (const [storage, stderr] of [
    ['NULL', /missing value/],
    ['\\N', /missing value/],
    ['7.65612E+16', /has rounded/],
    ['76561198012345600', /kept only 15 digits/],
    ['12345.0', /formatted as a number/],
    ['2-Mar', /into a date/],
    ['03.04.2025', /into a date/],
    ['#NAME?', /error value/],
    ['TRUE', /truth value/],
    ['WAHR', /truth value/],
    ['="007"', /is a formula/],
    ['0x069a79f444e94726a5befca90e38aaf5', /binary column/],
    ['JÃ¶rg', /one encoding/],
  ] as const) {
    const text = `storage;item;quantity\n${storage};dirt;1\n`
    t.match(await importing(text), { exitCode: 64, stderr }, storage)
    t.equal(a.node.storage(storage).quantity('dirt'), 0n)
    await importing(text, '--literal')
    t.equal(a.node.storage(storage).quantity('dirt'), 1n)
  }
  const intact = ['76561198012345600', '76561198012345678', '12345', 'marco-12', '10,64,-3', 'São Paulo']
  const rows = intact.map((storage) => `${storage};coal;1;NULL`).join('\n')
  t.match(await importing(`storage;item;quantity;world\n${rows}`), { exitCode: 0, stdout: /imported 6 rows/ })

  const paper = String.raw`paper[custom_name="Top\nBottom"]`
  const dump = `storage\titem\tquantity\tworld\nvault\t${paper.replaceAll('\\', '\\\\')}\t5\t\\N\n`
  t.match(await importing(dump), { exitCode: 64, stderr: /backslashes.*--escaped/ })
  await importing(dump, '--escaped')
  t.equal(a.node.storage('vault').quantity(paper), 5n)
  const table =
    ' storage | item | quantity\n---------+------+---------\n bank    | STONE |       7\n(1 row)\n'
  t.match(await importing(table), { stdout: /imported 1 rows/, stderr: /merge-upper-case/ })
})

t.test('the same rows in another order are the same import, and one of version 0.2 is resumed', async (t) => {
  const a = await servedAlone(t)
  const rows = Array.from({ length: 300 }, (_, row) => [`chest-${300 - row}`, 'minecraft:dirt', '1'])
  const fileOf = (some: string[][]) => `storage,item,quantity\n${some.join('\n')}`
  const total = () => contentsOf(a.node).reduce((sum, line) => sum + Number(JSON.parse(line)[3]), 0)
  t.match(await a.run(['storage', 'import', '-'], { stdin: fileOf(rows) }), { stdout: /imported 300 rows/ })
  t.match(await a.json(['storage', 'import', await saved(t, fileOf(rows.toReversed()))]), { rows_added: 0 })

  const batches = [rows.slice(0, 256), rows.slice(256)]
  const id = contentHash(
    JSON.stringify(['old', [['', batches.map((batch) => contentHash(JSON.stringify(batch)))]]]),
  )
  const writes = batches[0]!.map(([storage, item]) => ({ storage: storage!, item: item!, deposit: 1 }))
  await new PartitionImport(a.node, id, undefined).apply(0, writes, 'import')
  t.match(await a.json(['storage', 'import', await saved(t, fileOf(rows)), '--again', 'old']), {
    id,
    rows_added: 44,
  })
  t.equal(total(), 600)
})

t.test('an import at two servers at once counts once, and a doubled one names its rows', async (t) => {
  const { a, b } = await servedThree(t)
  const rows = Array.from({ length: 2_000 }, (_, row) => `chest-${row},diamond,1`)
  const path = await saved(t, `storage,item,quantity\n${rows.join('\n')}`)
  const results = await Promise.all(
    [a, b].map((each) => each.json(['storage', 'import', path, '--timeout-ms', '60000'])),
  )
  t.same(results.map(({ rows_added }) => rows_added).sort(), [0, 2_000])

  const small = await saved(t, 'storage,item,quantity\nvault,coal,5\n')
  const { id } = await a.json(['storage', 'import', small, '--dry-run', '--timeout-ms', '60000'])
  const writes = [{ storage: 'vault', item: 'minecraft:coal', deposit: 5 }]
  await Promise.all(
    [a, b].map(({ node }) => new PartitionImport(node, id, undefined).apply(0, writes, 'import')),
  )
  await until(() => a.node.duplicates.list().length > 0)
  t.match(await a.run(['duplicate', 'list']), { stdout: /5 minecraft:coal in vault/, stderr: /--dry-run/ })
  t.match(await a.run(['storage', 'import', small, '--local']), {
    stderr: /warning: --local.*\n.*Withdraw the surplus:\n {2}5 minecraft:coal in vault/,
  })
})

t.test(
  'an export into a full disk fails without claiming success',
  { skip: !existsSync('/dev/full') },
  async (t) => {
    const a = await servedAlone(t)
    const script = '"$0" "$1" storage export -d "$2" > /dev/full'
    const words = ['-c', script, process.execPath, join(ROOT, 'bin/silo-mesh.js'), a.dataDir]
    const { code, stderr } = await promisify(execFile)('sh', words).catch((error) => error)
    t.equal(code, 75)
    t.match(stderr, /^silo-mesh: write standard output: ENOSPC/)
    t.notMatch(stderr, /exported|\n +at /)
  },
)

t.test('insert respects the capacity, and take gives what there is', async (t) => {
  const a = await servedAlone(t)
  await a.node.storages.create({ id: 'vault', capacity: { items: 10 } })
  t.match(await a.run(['storage', 'insert', 'vault', 'dirt', '64']), {
    exitCode: 0,
    stdout: /^inserted 10 of 64 dirt/,
  })
  const take = ['storage', 'take', 'vault', 'dirt', '64', '--operation-id', 'once']
  for (const _attempt of [1, 2]) t.match(await a.json(take), { amount: '10', quantity: '0' })
})
