import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import fc from 'fast-check'
import t from 'tap'
import { InvalidArgumentError } from '../../../src/base/model/errors.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import { collect } from '../../../src/cli/commands/common.js'
import {
  checkActor,
  type LedgerEntry,
  type LedgerFilter,
  type LedgerLine,
} from '../../../src/durable/ledger/entry.js'
import { FileStore, readLedger } from '../../../src/durable/ledger/file-store.js'
import {
  Ledger,
  type LedgerHome,
  MAX_BLOCK_ENTRIES,
  MAX_WAITING_BYTES,
} from '../../../src/durable/ledger/ledger.js'
import {
  decodeLine,
  encodeLines,
  entryBytes,
  linesIn,
  MAX_LINE_BYTES,
} from '../../../src/durable/ledger/lines.js'
import { MAX_ENTRIES_IN_MEMORY } from '../../../src/durable/ledger/memory-store.js'
import { checkQuery, type LedgerOptions } from '../../../src/durable/ledger/query.js'
import { SegmentCursor } from '../../../src/durable/ledger/segment-cursor.js'
import { SegmentDigest } from '../../../src/durable/ledger/segment-digest.js'
import { newestOf, type PlacedEntry } from '../../../src/durable/ledger/store.js'
import { ROOT } from '../../project.js'
import { FakeDisk, Storage, seededUniform, Turns } from '../journal/fake-disk.js'

const KIB = 1024

function line(number: number, rest: Partial<LedgerLine> = {}): LedgerLine {
  return {
    type: 'deposit',
    timeMs: 1_000 + number,
    storage: 'vault',
    world: undefined,
    item: `test:item_${number % 7}`,
    amount: BigInt(number + 1),
    by: `player:${number % 3}`,
    operationId: undefined,
    withdrawalId: undefined,
    kind: undefined,
    group: 0,
    outcome: 'durable',
    code: undefined,
    ...rest,
  }
}

/** A directory with a ledger in it that can be opened again after a crash. */
class Home {
  readonly turns = new Turns()
  readonly storage: Storage
  wallMs = 1_000_000
  runningMs = 0
  readonly warnings: string[] = []
  ledger!: Ledger

  constructor(seed = 1) {
    this.storage = new Storage(seededUniform(seed))
  }

  get disk() {
    return new FakeDisk(this.storage, this.turns)
  }

  async open(settings: Partial<LedgerHome> = {}) {
    const { maxBytes = 64 * 1024 * KIB, retentionMs = 1e9 } = settings
    this.ledger = await this.run(
      Ledger.open({
        ...settings,
        environment: {
          disk: this.disk,
          scheduler: this.turns,
          clock: { wallMs: () => this.wallMs, monotonicMs: () => this.runningMs },
        },
        directory: 'directory' in settings ? settings.directory : 'data',
        maxBytes,
        maxCopiedBytes: maxBytes,
        retentionMs,
        logger: { ...silentLogger, warn: (_fields, text) => this.warnings.push(String(text)) },
      }),
    )
  }

  run<T>(operation: Promise<T>): Promise<T> {
    return this.turns.run(operation)
  }

  record(from: number, to: number): void {
    for (let number = from; number < to; number++) this.ledger.record(line(number))
  }

  async written(from: number, to: number): Promise<void> {
    this.record(from, to)
    await this.run(this.ledger.flush())
  }

  async saved(): Promise<void> {
    const wait = this.ledger.beforeSave()!
    // The write must reach the disk first, or `Turns` would find only the timeout to run.
    await new Promise((resolve) => setImmediate(resolve))
    await this.run(wait)
  }

  all(options: LedgerOptions = {}): Promise<LedgerEntry[]> {
    // A server of 0.10.0 asks without a world, and only then does a storage match loosely.
    return this.run(collect(this.ledger.entries({ ...checkQuery(options), world: undefined })))
  }

  crash(power: boolean): void {
    this.turns.clear()
    if (power) this.storage.losePower()
    else this.storage.kill()
    this.storage.fault = () => undefined
  }

  names(): string[] {
    return [...this.storage.files.keys()]
      .filter((name) => name.includes('ledger-') && !name.endsWith('.digest'))
      .sort()
  }
}

/** Amounts of the lines less one, which is their number; gaps by their reason. */
function told(entries: readonly LedgerEntry[]): (number | string)[] {
  return entries.map((entry) => (entry.type === 'gap' ? entry.reason : Number(entry.amount) - 1))
}

const numbers = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => from + index)

const entries = fc.array(
  fc.oneof(
    fc.record({
      type: fc.constantFrom('deposit', 'withdraw', 'settlement'),
      timeMs: fc.maxSafeNat(),
      storage: fc.constantFrom('vault', 'a/b', 'a"b', 'a\\b', 'a\u007f'),
      world: fc.option(fc.constant('nether'), { nil: undefined }),
      item: fc.constantFrom('minecraft:diamond', 'minecraft:sword{damage:5}'),
      amount: fc.bigInt({ min: 1n, max: 2n ** 512n - 1n }),
      by: fc.option(fc.constantFrom('player:steve', 'Zoë 🗡'), { nil: undefined }),
      operationId: fc.option(fc.string({ minLength: 1, maxLength: 9, unit: 'grapheme' }), { nil: undefined }),
      withdrawalId: fc.option(fc.uuid(), { nil: undefined }),
      kind: fc.constantFrom('backed', 'provisional', undefined),
      group: fc.nat(),
      outcome: fc.constantFrom('durable', 'confirmed', 'compensated', 'kept', 'parked', 'refused'),
      code: fc.option(fc.constant('DISK_FULL'), { nil: undefined }),
    }),
    fc.record({
      type: fc.constant('gap' as const),
      timeMs: fc.nat(),
      reason: fc.constantFrom('crash', 'overload', 'disk', 'damage', 'journal', 'removed'),
      missing: fc.option(fc.nat(), { nil: undefined }),
    }),
  ),
  { maxLength: 20 },
) as fc.Arbitrary<LedgerEntry[]>

t.test('each line is JSON, and gives back what went in', async (t) => {
  fc.assert(
    fc.property(entries, (given) => {
      const bytes = encodeLines(given)
      const lines = [...linesIn(bytes)].map(({ line: each }) => each)
      t.same(
        lines.map(decodeLine),
        given.map((entry) => ({ ...entry })),
      )
      for (const [index, each] of lines.entries()) {
        const text = Buffer.from(each).toString('utf8')
        t.equal(JSON.stringify(JSON.parse(text)), text)
        t.ok(each.length <= entryBytes(given[index]!), 'the estimate is no lower')
      }
    }),
    { numRuns: 100 },
  )
  const longest = line(1, {
    item: `x:${'\u0001'.repeat(1022)}`,
    by: 'b'.repeat(128),
    storage: 's'.repeat(128),
  })
  t.ok(encodeLines([longest]).length < MAX_LINE_BYTES)
  t.match(
    Buffer.from(encodeLines([line(4)])).toString('utf8'),
    /^\{"type":"deposit","time_ms":1004,.*"amount":"5",/,
  )
})

t.test('an altered line is damage, and one of a later version is skipped', async (t) => {
  const bytes = [...linesIn(encodeLines([line(1)]))][0]!.line
  for (let offset = 0; offset < bytes.length; offset++) {
    const altered = bytes.slice()
    altered[offset]! ^= 1
    t.equal(decodeLine(altered), 'damaged', `at ${offset}`)
  }
  const [later] = [...linesIn(encodeLines([{ ...line(1), type: 'teleport' } as unknown as LedgerLine]))]
  t.equal(decodeLine(later!.line), 'unknown')
})

/** Adds two binary files, as the first release wrote them, with the lines 0 to 5. `edit` may damage the second one. */
function addBinaryFiles(home: Home, edit = (bytes: Uint8Array) => bytes): void {
  for (const number of [1, 2]) {
    const name = `ledger-000000000000000${number}.log`
    const whole = new Uint8Array(readFileSync(join(ROOT, 'test/durable/ledger/binary', name)))
    const bytes = number === 2 ? edit(whole) : whole
    const inode = { bytes, synced: bytes }
    home.storage.files.set(name, inode)
    home.storage.syncedFiles.set(name, inode)
  }
}

/** Two segments with the lines 6 to 9, of a release that left the binary files unread. */
async function homeWithBothFormats(seed: number): Promise<Home> {
  const home = new Home(seed)
  for (const from of [6, 8]) {
    await home.open()
    await home.written(from, from + 2)
    await home.run(home.ledger.close())
  }
  addBinaryFiles(home)
  return home
}

t.test('binary files are converted at the start, and come before the segments', async (t) => {
  const home = await homeWithBothFormats(1)
  const offline = async (limit?: number) =>
    told(await home.run(readLedger(home.disk, 'data', limit, {}).then(collect)))
  t.same(await offline(), numbers(0, 10), 'a stopped server is read without converting')
  t.same(await offline(6), numbers(4, 10))
  await home.open()
  await home.written(10, 12)
  const entries = await home.all()
  t.same(told(entries), numbers(0, 12))
  t.match(entries[0], { type: 'deposit', storage: 'vault', item: 'minecraft:diamond', by: 'Zoë' })
  t.equal(home.names().filter((name) => name.endsWith('.log.converted')).length, 2)
  t.same(await offline(), numbers(0, 12))
})

t.test('a conversion that fails at any step loses and repeats no line', async (t) => {
  let failures = 0
  for (let step = 1; ; step++) {
    const home = await homeWithBothFormats(step)
    let calls = 0
    home.storage.fault = () => (++calls >= step ? 'EIO' : undefined)
    await home.open().catch(() => undefined)
    if (calls < step) break
    failures += 1
    home.crash(step % 2 === 0)
    await home.open()
    t.same(told(await home.all()), numbers(0, 10), `step ${step}`)
  }
  t.ok(failures > 20, `${failures} steps`)
})

t.test('damage and a crash in a binary file become gaps', async (t) => {
  const converted = async (edit: (bytes: Uint8Array) => Uint8Array) => {
    const home = new Home()
    addBinaryFiles(home, edit)
    await home.open()
    return told(await home.all())
  }
  t.same(await converted((bytes) => bytes.fill(0, 100, 104)), [0, 1, 2, 3, 'damage', 5])
  t.same(await converted((bytes) => bytes.slice(0, -30)), [0, 1, 2, 3, 4, 'crash'])
})

t.test('a stored segment keeps what its undos undo, and is written the same way today', async (t) => {
  const name = 'ledger-0000000000000001.ndjson'
  const bytes = readFileSync(join(ROOT, 'test/durable/ledger/with-undos', name))
  const home = new Home()
  home.storage.files.set(name, { bytes, synced: bytes })
  await home.open()
  const undo = { type: 'withdraw', timeMs: 2_000, kind: 'backed' } as const
  const lines = [
    line(0),
    line(0, { by: undefined }),
    line(0, { ...undo, by: 'undo:2', group: 1, undoes: { by: undefined, timeMs: 1_000 } }),
    line(0, { ...undo, by: 'undo:1', group: 2, undoes: { by: 'player:0', timeMs: 1_000 } }),
  ]
  t.strictSame(await home.all(), lines)
  t.ok(bytes.includes(Buffer.from(encodeLines(lines))))
})

t.test('stored segments of both versions open together, and say since when lines have scopes', async (t) => {
  const home = new Home()
  const stored = ['with-undos/ledger-0000000000000001.ndjson', 'with-scopes/ledger-0000000000000002.ndjson']
  for (const path of stored) {
    const bytes = readFileSync(join(ROOT, 'test/durable/ledger', path))
    home.storage.files.set(path.split('/')[1]!, { bytes, synced: bytes })
  }
  await home.open()
  const marks = ['mark1:lobby:k3f9:9f3a7c21b04e:player:steve']
  const lines = [
    line(0, { timeMs: 5_000, by: 'backpack', scopes: ['player:steve'], marks }),
    line(0, { timeMs: 5_000, scopes: ['player:0', 'world:nether'] }),
  ]
  t.strictSame((await home.all()).slice(4), lines)
  t.ok(readFileSync(join(ROOT, 'test/durable/ledger', stored[1]!)).includes(Buffer.from(encodeLines(lines))))
  t.strictSame(await home.all({ scope: { world: 'nether' }, limit: 9 }), [lines[1]])
  t.strictSame(await home.all({ by: 'Steve', loose: true, limit: 9 }), [lines[0]])
  t.strictSame(await home.all({ by: 'player:steve', limit: 9 }), [], 'an exact actor is still only `by`')
  t.equal(await home.run(home.ledger.scopeKeptSinceMs('player:0')), 5_000)
  t.equal(await home.run(home.ledger.keptSinceMs('player:0')), undefined)
})

t.test('the stored files of format 3 give the single moves of a sum, and the reach of a gap', async (t) => {
  const home = new Home()
  const folder = join(ROOT, 'test/durable/ledger/with-sums')
  for (const name of readdirSync(folder)) {
    const bytes = readFileSync(join(folder, name))
    home.storage.files.set(name, { bytes, synced: bytes })
  }
  await home.open()
  t.match(await home.all(), {
    length: 4,
    0: { by: 'machine:hopper', amount: 4n, timeMs: 10_000 },
    1: { amount: 4n, timeMs: 11_000 },
    2: { amount: 1n, timeMs: 11_250 },
    3: { reason: 'crash', sinceMs: 4_950 },
  })
})

t.test('a search reads only the blocks that may hold its lines, also after a start', async (t) => {
  const home = new Home()
  await home.open()
  for (let number = 0; number < 20_000; number++)
    home.ledger.record(line(number, { storage: number % 5_000 === 0 ? 'Quiet' : `chest-${number % 900}` }))
  await home.run(home.ledger.close())
  const read = t.capture(SegmentCursor, 'over', SegmentCursor.over)
  const search = async () => {
    await home.open()
    t.same(told(await home.all({ storage: 'quiet', loose: true, limit: 9 })), [0, 5_000, 10_000, 15_000])
    return read().reduce((sum, { args: [, , { end, offset }] }) => sum + end - offset, 0)
  }
  const bytes = await search()
  t.ok(bytes > 0 && bytes < 8 * 9 * KIB, `${bytes} bytes of 3 MiB`)
  const [, digest] = [...home.storage.files].find(([name]) => name.endsWith('.digest'))!
  digest.bytes.fill(0, 100, 1_000)
  await search()
  t.equal(await search(), bytes, 'a damaged digest is built again')
})

t.test('a digest keeps the bytes of version 3, and one of version 2 is built again', async (t) => {
  const fixture = readFileSync(join(ROOT, 'test/durable/ledger/with-digest/version-3.digest'))
  const home = new Home()
  await home.open()
  home.ledger.record(line(0, { by: 'rollback:7' }))
  await home.run(home.ledger.close())
  const rollbacks = async () => {
    await home.open()
    return told(await home.all({ by: 'rollback:', loose: true, limit: 9 }))
  }
  const digest = () => [...home.storage.files].find(([name]) => name.endsWith('.digest'))![1].bytes
  t.same(await rollbacks(), [0])
  t.same(Buffer.from(digest()), fixture)

  // The filter of version 2 lacks the term that finds every rollback, so it must not be trusted.
  const former = Buffer.from(fixture).fill(0, fixture.length - 512)
  former.writeUInt32LE(2, 4)
  former.writeUInt32LE(crc32(former.subarray(4)), 0)
  digest().set(former)
  t.same(await rollbacks(), [0])
})

t.test(
  'a search by name still reports damage in its blocks, and finds names in other spellings',
  async (t) => {
    const home = new Home()
    await home.open()
    const storages = ['a.b+c', 'other', 'A."B"+c', 'axbbc', 'damaged']
    for (const [number, storage] of storages.entries()) home.ledger.record(line(number, { storage }))
    await home.run(home.ledger.flush())
    const { bytes } = home.storage.files.get(home.names()[0]!)!
    bytes[Buffer.from(bytes).indexOf('damaged')]! ^= 1
    t.same(told(await home.all({ storage: 'a.b+c', loose: true, limit: 9 })), [0, 2, 'damage'])
    t.same(told(await home.all({ storage: 'a.b+c', sinceMs: 1_003, limit: 9 })), ['damage'])
  },
)

t.test('a search by name gives a damage its position behind the lines of machines', async (t) => {
  const home = new Home()
  await home.open()
  for (const number of numbers(0, 5)) home.ledger.record(line(number, { by: 'hopper:1,2,3' }))
  for (const storage of ['other', 'damaged', 'vault']) home.ledger.record(line(5, { storage }))
  await home.run(home.ledger.flush())
  const { bytes } = home.storage.files.get(home.names()[0]!)!
  bytes[Buffer.from(bytes).indexOf('damaged')]! ^= 1
  const positionOfDamage = async (filter: LedgerFilter) =>
    (await home.run(newestOf(home.ledger.backwards(filter), 9))).find(({ entry }) => entry.type === 'gap')!
      .position
  t.equal(await positionOfDamage({ storage: 'vault' }), await positionOfDamage({}))
})

t.test("a damage at the end of a digest's block is found until the first line of the next", async (t) => {
  const digest = new SegmentDigest(0)
  digest.add(line(0), 1, 100)
  digest.add({ type: 'gap', timeMs: 1_000, reason: 'damage', missing: undefined }, 2, 9 * KIB)
  digest.add(line(500), 3, 10 * KIB)
  const offsetsSince = (sinceMs: number) => digest.stretchesFor({ sinceMs }, 9).map(({ offset }) => offset)
  t.same(offsetsSince(1_200), [0])
  t.same(offsetsSince(1_501), [])
})

t.test("a keeper's batch that a crash has cut off is not held, and its repeat counts once", async (t) => {
  const home = new Home()
  const run = { id: 'zone/1', replica: 'zone@1', beganMs: 0, previous: undefined }
  const lacks = { lacksMachines: false, lacksWorlds: ['nether'], clockOffsetMs: -3 }
  const spanOf = (after: number, upTo: number) => ({
    run,
    after,
    upTo,
    sinceMs: 1,
    untilMs: 2,
    end: undefined,
    ...lacks,
  })
  const open = () => home.open().then(async () => (await home.run(home.ledger.copies()))!)
  let copies = await open()
  const append = (after: number) => {
    const lines = [1, 2].map((step) => ({
      ...line(after + step),
      origin: { run: run.id, position: after + step },
    }))
    return home.run(copies.append(spanOf(after, after + 2), lines, () => true))
  }
  await append(0)
  await append(2)
  home.crash(false)
  const [, file] = [...home.storage.files].find(([name]) => name.includes('copies'))!
  file.bytes = file.bytes.slice(0, -10)
  copies = await open()
  t.strictSame(copies.spans().get(run.id), [spanOf(0, 2)])
  await append(2)
  const found = await home.run(newestOf(copies.backwards({}), 9))
  t.same(told(found.map(({ entry }) => entry)), [1, 2, 3, 4])
})

t.test('a flush writes its lines although a sync has waited for the disk before it', async (t) => {
  const home = new Home()
  await home.open()
  const { ledger } = home
  ledger.record(line(0))
  // biome-ignore lint/complexity/useLiteralKeys: these private methods are what the timers call
  const earlier = [ledger['write'](), ledger['sync']()]
  ledger.record(line(1))
  t.equal(await home.run(ledger.flush().then(() => ledger.hasUnwritten)), false)
  await home.run(Promise.all(earlier))
})

t.test('flushes that wait together share one write, although lines keep coming', async (t) => {
  const home = new Home()
  await home.open()
  const { append } = FileStore.prototype
  const appends = t.capture(FileStore.prototype, 'append', function (this: FileStore, entries, options) {
    home.ledger.record(line(1))
    return append.call(this, entries, options)
  })
  home.ledger.record(line(0))
  const flushes = Promise.all(Array.from({ length: 20 }, () => home.ledger.flush()))
  t.equal(await home.run(flushes.then(() => appends().length).finally(appends.restore)), 1)
})

t.test('a gap reaches back to the first waiting line that cannot be rebuilt', async (t) => {
  const home = new Home()
  await home.open({ holdsLines: true })
  home.ledger.record(line(0, { timeMs: 900_000 }))
  await home.run(home.ledger.flush())
  home.crash(false)
  const held = { by: 'hopper', scopes: ['world:chunk'] }
  const replayed = [
    line(1, { ...held, timeMs: 700_000, marks: ['mark'] }),
    line(2, { ...held, timeMs: 800_000 }),
  ]
  await home.open({ holdsLines: true, replayedLines: () => replayed })
  t.has((await home.all()).at(-1), { reason: 'crash', sinceMs: 800_000 })
})

t.test('a segment of a newer format is refused', async (t) => {
  const home = new Home()
  const header = '{"type":"header","format":"silo-mesh-ledger","version":4,"time_ms":1,"running_ms":0'
  const bytes = Buffer.from(`${header},"crc":${crc32(header)}}\n`)
  home.storage.files.set('ledger-0000000000000001.ndjson', { bytes, synced: bytes })
  await t.rejects(home.open(), { code: 'JOURNAL_FORMAT_UNKNOWN', version: 4, message: /start the newer/ })
})

t.test('who did something is text that a terminal can show', async (t) => {
  for (const by of ['player:steve', 'Zoë', 'a'.repeat(128)]) t.equal(checkActor(by), by)
  for (const by of ['', 'a'.repeat(129), 'a\nb', '\u001b[31m', '\ud800', 7, null])
    t.throws(() => checkActor(by), InvalidArgumentError)
})

t.test('what was recorded is there again, in order, after a proper stop and another start', async (t) => {
  const home = new Home()
  await home.open()
  await home.written(0, 1_300)
  t.same(told(await home.all()), numbers(0, 1_300))
  await home.run(home.ledger.close())
  await home.open()
  t.same(told(await home.all()), numbers(0, 1_300), 'no gap')
  await home.run(home.ledger.close())
  await home.open()
  await home.written(1_300, 1_310)
  t.same(told(await home.all()), numbers(0, 1_310), 'a start that wrote nothing leaves no trace')
  t.same(told(await home.all({ limit: 5 })), numbers(1_305, 1_310))
  t.same(told(await home.all({ limit: 12 })), numbers(1_298, 1_310), 'over two files')
  t.same(
    told(await home.all({ item: 'test:item_3', by: 'player:0', limit: 2 })),
    numbers(0, 1_310)
      .filter((number) => number % 7 === 3 && number % 3 === 0)
      .slice(-2),
  )
  t.same(told(await home.all({ sinceMs: 2_300 })), numbers(1_300, 1_310))
  t.same(told(await home.all({ storage: 'elsewhere' })), [])
  const kept = await home.run(readLedger(home.disk, 'data', 3, {}))
  t.same(told(await home.run(collect(kept))), numbers(1_307, 1_310), 'also without the server')
  const whole = await home.run(readLedger(home.disk, 'data', undefined, {}))
  t.equal((await home.run(collect(whole))).length, 1_310)
  for (const options of [{ limit: 0 }, { limit: 1.5 }, { by: '' }, { storage: '' }, { sinceMs: Number.NaN }])
    t.throws(() => checkQuery(options), InvalidArgumentError)
})

t.test('files are ended and removed: by size, and by age', async (t) => {
  const home = new Home()
  await home.open({ maxBytes: 64 * KIB })
  for (let round = 0; round < 60; round++) await home.written(round * 50, round * 50 + 50)
  const bytes = [...home.storage.files].reduce(
    (sum, [name, inode]) => sum + (name.includes('ledger-') ? inode.bytes.length : 0),
    0,
  )
  t.ok(
    home.names().length > 4 && bytes <= 64 * KIB + 12 * KIB,
    `${home.names().length} files, ${bytes} bytes`,
  )
  const left = told(await home.all()) as number[]
  t.same(left, numbers(left[0]!, 3_000), 'the newest are there')
  t.ok(left[0]! > 1_000)
  await home.run(home.ledger.close())
  await home.open({ maxBytes: 64 * KIB, retentionMs: 5_000 })
  const before = home.names().length
  await home.run(home.ledger.close())
  home.wallMs += 1e12
  await home.open({ maxBytes: 64 * KIB, retentionMs: 5_000 })
  t.equal(home.names().length, before, 'a wall clock that jumps removes nothing')
  home.runningMs += 10_000
  await home.written(3_000, 3_001)
  await home.run(home.ledger.close())
  t.equal(home.names().length, before + 1)
  await home.open({ maxBytes: 64 * KIB, retentionMs: 5_000 })
  t.ok(home.names().length < before, 'running time does, over restarts too')
  t.same(
    told(await home.all()).slice(-1),
    [3_000],
    'the last file stays: nothing says how old its last line is',
  )
})

t.test(
  'a follower misses nothing over rotation, and learns what was removed before it came to it',
  async (t) => {
    const home = new Home()
    await home.open({ maxBytes: 64 * KIB })
    await home.written(0, 20)
    const stop = new AbortController()
    const seen: LedgerEntry[] = []
    const following = (async () => {
      for await (const entry of home.ledger.entries(
        checkQuery({ follow: true, limit: 5, signal: stop.signal }),
      ))
        seen.push(entry)
    })()
    const slow = home.ledger.entries(checkQuery({ follow: true }))
    t.match(await home.run(slow.next()), { value: { amount: 1n } })
    for (let round = 1; round < 40; round++) {
      await home.written(20 * round, 20 * round + 20)
      while (seen.length < 20 * round + 5 && (await home.turns.step()));
    }
    t.same(told(seen), numbers(15, 800))
    for (let number = 1; number < 20; number++) await home.run(slow.next())
    for (let round = 40; round < 80; round++) await home.written(20 * round, 20 * round + 20)
    const next = await home.run(slow.next())
    t.match(next.value, { type: 'gap', reason: 'removed' })
    stop.abort()
    await home.run(following)
    const ending = home.run(collect(slow))
    await home.run(home.ledger.close())
    t.same(told(await ending).slice(-1), [1_599], 'the end of the ledger ends it')
  },
)

t.test('a crash leaves a gap and whole lines, whatever is lost of the files', async (t) => {
  for (let seed = 1; seed <= 60; seed++) {
    const home = new Home(seed)
    await home.open({ maxBytes: 64 * KIB })
    await home.written(0, 30)
    // So far it is on the disk for sure.
    while (await home.turns.step());
    home.record(30, 200)
    for (let step = 0; step < seed % 9; step++) await home.turns.step()
    home.crash(seed % 2 === 0)
    await home.open({ maxBytes: 64 * KIB })
    const found = told(await home.all())
    const gap = found.indexOf('crash')
    t.ok(gap >= 30, `seed ${seed}: ${gap} lines before the gap`)
    const before = found.slice(0, gap)
    for (const [index, number] of before.entries()) {
      const last = before[index - 1] ?? -1
      // A power cut may spoil any part of what was not synced: each hole says so.
      if (typeof number !== 'number' || last === 'damage') continue
      t.equal(number, Number(last) + 1, `seed ${seed}`)
    }
    const lines = before.filter((entry) => entry !== 'damage')
    t.same(
      lines,
      lines.slice().sort((left, right) => Number(left) - Number(right)),
      `seed ${seed}: in order`,
    )
    t.same(lines.slice(0, 30), numbers(0, 30), `seed ${seed}: what was synced`)
    await home.written(500, 502)
    t.same(told(await home.all()).slice(-3), ['crash', 500, 501], `seed ${seed}`)
  }
})

t.test('damage in the middle costs the lines that it covers, and shows', async (t) => {
  const home = new Home()
  await home.open()
  for (let round = 0; round < 10; round++) await home.written(round * 10, round * 10 + 10)
  await home.run(home.ledger.close())
  const [, inode] = [...home.storage.files].find(([name]) => name.includes('ledger-'))!
  const original = inode.bytes
  const header = original.indexOf(0x0a) + 1
  const end = original.subarray(0, original.length - 1).lastIndexOf(0x0a) + 1
  const read = async () => {
    const kept = await home.run(readLedger(home.disk, 'data', undefined, {}))
    return told(await home.run(collect(kept)))
  }
  for (let offset = header; offset < end; offset += 97) {
    inode.bytes = original.slice()
    inode.bytes[offset]! ^= 0x55
    const found = await read()
    const gap = found.indexOf('damage')
    t.ok(gap >= 0, `at ${offset}`)
    // A line feed that is gone joins two lines.
    const lost = 101 - found.length
    t.ok(lost === 1 || lost === 2, `at ${offset}: ${lost} lines lost`)
    t.same(found, [...numbers(0, gap), 'damage', ...numbers(gap + lost, 100)], `at ${offset}`)
  }
  inode.bytes = original.slice()
  inode.bytes.fill(0x46, header + 40, end - 1_000)
  const found = await read()
  t.equal(found[0], 'damage')
  t.equal(found.filter((each) => each === 'damage').length, 1)
  t.ok(found.length > 2 && found.length < 30, 'what is left is found')
  inode.bytes = new Uint8Array(3 * 1024 * KIB).fill(0x46)
  inode.bytes.set(original.subarray(0, header))
  inode.bytes.set(original.subarray(header, end), inode.bytes.length - (end - header))
  inode.bytes[inode.bytes.length - (end - header) - 1] = 0x0a
  t.same(await read(), ['damage', ...numbers(0, 100)], 'also behind megabytes without a line')
})

t.test(
  'a full disk holds nobody up: lines wait, then are counted, and come when there is space',
  async (t) => {
    const home = new Home()
    await home.open()
    await home.written(0, 10)
    home.storage.fault = (operation) => (operation === 'append' ? 'ENOSPC' : undefined)
    home.record(10, 30)
    for (let step = 0; step < 20; step++) await home.turns.step()
    t.same(told(await home.all()), numbers(0, 10), 'what was written can be read')
    const heavy = line(1, { item: `x:${'y'.repeat(1000)}` })
    for (let count = 0; count < MAX_WAITING_BYTES / 1_000; count++) home.ledger.record(heavy)
    home.storage.fault = () => undefined
    await home.run(home.ledger.flush())
    const found = await home.all()
    t.same(told(found).slice(10, 30), numbers(10, 30), 'they were kept')
    const [gap, ...more] = found.filter(({ type }) => type === 'gap')
    t.match(gap, { reason: 'disk' })
    t.same(more, [])
    const written = found.filter(({ type }) => type !== 'gap').length
    const { missing } = gap as { missing: number }
    t.equal(written + missing, 30 + Math.ceil(MAX_WAITING_BYTES / 1_000), 'every line is written or counted')
    home.storage.fault = (operation) => (operation === 'append' ? 'EIO' : undefined)
    home.record(0, 1)
    await home.run(home.ledger.close())
    home.crash(false)
    await home.open()
    t.same(told(await home.all()).slice(-1), ['crash'], 'it could not say that it ended')
  },
)

t.test('too many lines at once are counted; nothing waits longer than it must', async (t) => {
  const home = new Home()
  await home.open()
  const count = Math.ceil(MAX_WAITING_BYTES / 64)
  home.record(0, count)
  home.ledger.miss('journal', 3)
  await home.run(home.ledger.flush())
  const found = await home.all()
  const gaps = found.flatMap((entry) => (entry.type === 'gap' ? [entry] : []))
  t.match(gaps, [{ reason: 'overload' }, { reason: 'journal', missing: 3 }])
  t.equal(found.length - gaps.length + gaps[0]!.missing!, count)
  t.ok(found.length > MAX_BLOCK_ENTRIES)
})

t.test('without a disk the last lines are kept in memory', async (t) => {
  const home = new Home()
  await home.open({ directory: undefined })
  await home.written(0, 5)
  const slow = home.ledger.entries(checkQuery({ follow: true }))
  t.match(await home.run(slow.next()), { value: { amount: 1n } })
  for (let round = 0; round < 30; round++) await home.written(1_000 * round, 1_000 * round + 1_000)
  const all = told(await home.all())
  t.same(all, numbers(30_000 - MAX_ENTRIES_IN_MEMORY, 30_000))
  t.same(told(await home.all({ limit: 2 })), [29_998, 29_999])
  for (let number = 1; number < 5; number++) await home.run(slow.next())
  t.match(await home.run(slow.next()), { value: { type: 'gap', reason: 'removed' } })
  await home.run(home.ledger.close())
})

t.test(
  'a query reads only the files that may hold what it asks for, and finds what filtering all finds',
  async (t) => {
    const home = new Home()
    await home.open({ maxBytes: 1_024 * KIB })
    let wallMs = 0
    const write = async (rounds: number, rare: (round: number) => Partial<LedgerLine>) => {
      for (let round = 0; round < rounds; round++) {
        for (let number = 0; number < 50; number++)
          home.ledger.record(line(wallMs++, number === 7 ? rare(round) : {}))
        await home.run(home.ledger.flush())
      }
    }
    await write(60, (round) => (round === 10 ? { item: 'test:rare' } : {}))
    await home.run(home.ledger.close())
    await home.open({ maxBytes: 1_024 * KIB })
    await write(40, (round) => (round === 20 ? { by: 'player:rare', storage: 'attic' } : {}))
    const files = home.names().length
    t.ok(files > 5, `${files} files`)
    const all = await home.all()
    const read = new Set<string>()
    home.storage.fault = (operation, path) => {
      if (operation === 'read') read.add(path)
      return undefined
    }
    const queries: LedgerOptions[] = [
      { item: 'test:rare' },
      { by: 'player:rare' },
      { storage: 'attic', by: 'player:rare' },
      { storage: 'attic', by: 'player:1' },
      { item: 'test:nothing' },
      { item: 'test:item_3', by: 'player:1' },
      { sinceMs: 1_000 + wallMs - 20 },
      { sinceMs: 1_000 + wallMs - 2_000, item: 'test:rare' },
    ]
    for (const round of [1, 2]) {
      for (const query of queries) {
        read.clear()
        const { item, by, storage, sinceMs = 0 } = query
        const expected = all.filter(
          (entry) =>
            entry.timeMs >= sinceMs &&
            (entry.type === 'gap' ||
              ((item === undefined || entry.item === item) &&
                (by === undefined || entry.by === by) &&
                (storage === undefined || entry.storage === storage))),
        )
        t.same(told(await home.all({ ...query, limit: 10_000 })), told(expected), JSON.stringify(query))
        const isRare = expected.length < 100
        // What an earlier process wrote is read through once.
        if (round === 2)
          t.ok(isRare ? read.size <= 2 : read.size === files, `${read.size} of ${files} files read`)
      }
    }
  },
)

t.test('a page of the newest lines reads their blocks, and not their file', async (t) => {
  const home = new Home()
  await home.open({})
  for (let number = 0; number < 5_000; number++) home.ledger.record(line(number))
  await home.run(home.ledger.flush())
  const runs = home.ledger.backwards({})
  const first: readonly PlacedEntry[] = (await home.run(runs.next())).value
  t.same(first.at(-1)!.entry, line(4_999))
  t.ok(first.length < 100, `${first.length} lines are read`)
  t.equal(first.length + (await home.run(newestOf(runs, 9_999))).length, 5_000)
})

const HOPPER = { by: 'hopper:1,65,-3' }

t.test('machines displace only their own lines, and all lines keep their order', async (t) => {
  const home = new Home()
  const recorded = Array.from({ length: 3_000 }, (_, number) => {
    const machines = [HOPPER, { by: 'sorter' }, { by: 'undo:1', undoes: { ...HOPPER, timeMs: 1 } }]
    return line(number, number % 50 === 0 ? {} : machines[number % 3])
  })
  for (const run of [recorded.slice(0, 2_900), recorded.slice(2_900), []]) {
    await home.open({ maxBytes: 64 * KIB })
    home.ledger.machines.attach('sorter')
    for (const [index, each] of run.entries()) {
      home.ledger.record(each)
      if (index % 20 === 0) await home.run(home.ledger.flush())
    }
    if (run.length > 0) await home.run(home.ledger.close())
  }
  const { machinesSinceMs = 0, playersSinceMs } = await home.run(home.ledger.reach())
  t.equal(playersSinceMs, undefined)
  t.ok(machinesSinceMs > 3_500 && machinesSinceMs < 3_900)
  t.equal(await home.run(home.ledger.keptSinceMs('player:1')), undefined)
  t.equal(await home.run(home.ledger.keptSinceMs()), machinesSinceMs)
  const kept = recorded.filter(({ by, timeMs }) => by!.startsWith('player:') || timeMs >= machinesSinceMs)
  t.same(await home.all(), kept)
  t.same(await home.run(readLedger(home.disk, 'data', 1_000, {}).then(collect)), kept)
  const paged: PlacedEntry[] = []
  for (let page = 0; page * 37 <= kept.length; page++)
    paged.unshift(...(await home.run(newestOf(home.ledger.backwards({}, paged[0]?.position), 37))))
  t.same(
    paged.map(({ entry }) => entry),
    kept,
  )
})

t.test("a machine's line does not outlast the files that may hold its undo", async (t) => {
  const home = new Home()
  await home.open({ maxBytes: 64 * KIB })
  home.ledger.record(line(0, HOPPER))
  for (let from = 1; from < 1_000; from += 50) await home.written(from, from + 50)
  t.same(await home.all(HOPPER), [])
})

t.test('a block that reaches only one series is not written twice', async (t) => {
  for (let failing = 0; failing < 10; failing++) {
    const home = new Home()
    await home.open()
    let calls = 0
    home.storage.fault = () => (calls++ === failing ? 'ENOSPC' : undefined)
    home.ledger.record(line(0, HOPPER))
    await home.written(1, 2)
    home.storage.fault = () => undefined
    t.same(await home.all(), [line(0, HOPPER), line(1)])
  }
})

t.test('without a disk, machines also displace only their own lines', async (t) => {
  const home = new Home()
  await home.open({ directory: undefined })
  await home.written(0, 1)
  const end = MAX_ENTRIES_IN_MEMORY + 500
  for (let number = 1; number < end; number++) home.ledger.record(line(number, HOPPER))
  await home.written(end, end + 1)
  t.same(told(await home.all()), [0, ...numbers(500, end + 1)])
  t.same(await home.run(home.ledger.reach()), {
    playersSinceMs: undefined,
    machinesSinceMs: line(500).timeMs,
  })
  await home.written(end + 1, end + 1 + MAX_ENTRIES_IN_MEMORY)
  t.same(await home.all(HOPPER), [], 'no line outlasts a later one that may be its undo')
})

t.test('a search learns of removed lines under any name that finds a machine', async (t) => {
  for (const directory of ['data', undefined]) {
    const home = new Home()
    await home.open({ maxBytes: 64 * KIB, directory })
    const detach = home.ledger.machines.attach('sorter')
    for (let number = 0; number <= (directory ? 1_000 : MAX_ENTRIES_IN_MEMORY); number++) {
      home.ledger.record(line(number, { by: number % 2 ? 'sorter' : 'machine:quarry' }))
      if (number % 50 === 0) await home.run(home.ledger.flush())
    }
    detach()
    for (const by of ['sorter', 'quarry']) t.ok(await home.run(home.ledger.keptSinceMs(by)), by)
    t.equal(await home.run(home.ledger.keptSinceMs('steve')), undefined)
  }
})

t.test("a full disk leaves no empty file for each attempt at a machine's line", async (t) => {
  const home = new Home()
  await home.open()
  home.ledger.record(line(0, HOPPER))
  await home.run(home.ledger.close())
  await home.open()
  await home.written(1, 2)
  const before = await home.run(home.disk.list('data'))
  home.storage.fault = (call) => (call === 'append' ? 'ENOSPC' : undefined)
  home.ledger.record(line(2, HOPPER))
  for (let attempt = 0; attempt < 5; attempt++) await home.run(home.ledger.flush())
  t.same(await home.run(home.disk.list('data')), before)
  home.storage.fault = () => undefined
  t.same(await home.all(HOPPER), [line(0, HOPPER), line(2, HOPPER)])
})

const SAVED = { scopes: ['player:steve'] }

t.test('a save waits for the lines of moves and undos, which then outlast a power cut', async (t) => {
  const cases: [rest: Partial<LedgerLine>, isAwaited: boolean][] = [
    [SAVED, true],
    [{ scopes: ['world:w'] }, true],
    [{ undoes: { by: 'hopper', timeMs: 900 } }, true],
    [{ ...SAVED, outcome: 'refused', code: 'INSUFFICIENT_RIGHTS' }, false],
    [{}, false],
  ]
  for (const [rest, isAwaited] of cases) {
    const home = new Home()
    await home.open()
    home.ledger.record(line(0, rest))
    const wait = home.ledger.beforeSave()
    t.equal(wait !== undefined, isAwaited, JSON.stringify(rest))
    if (!wait) continue
    home.ledger.record(line(1, rest))
    await home.saved()
    home.crash(true)
    await home.open()
    t.same(told(await home.all()), [0, 1, 'crash'])
  }
})

for (const fault of ['fails', 'stalls'])
  t.test(`a ledger that ${fault} holds up only the first save, and a crash then leaves a gap`, async (t) => {
    const home = new Home()
    await home.open()
    await home.written(0, 1)
    const append = t.capture(FileStore.prototype, 'append', () =>
      fault === 'fails' ? Promise.reject(new Error('EIO')) : new Promise(() => undefined),
    )
    home.ledger.record(line(1, SAVED))
    await home.saved()
    home.ledger.record(line(2, SAVED))
    t.equal(home.ledger.beforeSave(), undefined)
    t.equal(home.warnings.length, 1)
    append.restore()
    home.crash(false)
    await home.open()
    t.same(told(await home.all()), [0, 'crash'])
  })

t.test('saves wait again once the ledger has recovered', async (t) => {
  const home = new Home()
  await home.open()
  home.storage.fault = (operation) => (operation === 'append' ? 'ENOSPC' : undefined)
  home.ledger.record(line(0, SAVED))
  await home.saved()
  home.storage.fault = () => undefined
  await home.run(home.ledger.flush())
  home.ledger.record(line(1, SAVED))
  await home.saved()
  t.notOk(home.ledger.hasUnwritten)
})

t.test('a flush ends although lines keep being missed', async (t) => {
  const home = new Home()
  await home.open()
  const { append } = FileStore.prototype
  const appends = t.capture(FileStore.prototype, 'append', function (this: FileStore, entries, options) {
    if (appends.calls.length < 100) home.ledger.miss('overload', 1)
    return append.call(this, entries, options)
  })
  home.ledger.record(line(0))
  t.equal(
    await home.run(
      home.ledger
        .flush()
        .then(() => appends().length)
        .finally(appends.restore),
    ),
    1,
  )
})

t.test('a close keeps the lines and gaps that arrive while it writes', async (t) => {
  const home = new Home()
  await home.open()
  const { append } = FileStore.prototype
  const appends = t.capture(FileStore.prototype, 'append', function (this: FileStore, entries, options) {
    appends.restore()
    home.ledger.record(line(1))
    home.ledger.miss('overload', 1)
    return append.call(this, entries, options)
  })
  home.ledger.record(line(0))
  await home.run(home.ledger.close())
  await home.open()
  t.match(await home.all(), [line(0), line(1), { reason: 'overload', missing: 1 }])
})

t.test('a search that ends before the restart shows the gap of lines that were gathering', async (t) => {
  const home = new Home()
  await home.open({ holdsLines: true })
  await home.written(60_000, 60_001)
  home.record(60_100, 60_101)
  home.crash(false)
  await home.open({ holdsLines: true })
  for (const paging of [{}, { limit: 10 }]) {
    t.same(told(await home.all({ ...paging, untilMs: 62_000 })), [60_000, 'crash'])
    t.same(await home.all({ ...paging, untilMs: 50_000 }), [])
  }
})

const OF_HOPPER = { by: 'machine:hopper', item: 'test:ore', scopes: ['world:w'], marks: ['m'] }

function sumOf(numbers: readonly number[]) {
  const moves = numbers.map((number) => line(number)).map(({ amount, timeMs }) => ({ amount, timeMs }))
  const amount = moves.reduce((sum, move) => sum + move.amount, 0n)
  return { ...line(numbers[0]!, { ...OF_HOPPER, amount }), moves }
}

t.test('every reader gets the single lines of a sum', async (t) => {
  const text = Buffer.from(encodeLines([sumOf([1, 1, 5])])).toString()
  t.match(text, '"moves":[["2",0,0],["6",4]]')
  for (const directory of ['data', undefined]) {
    const home = new Home()
    await home.open({ directory, holdsLines: true })
    home.ledger.record(sumOf(numbers(0, 10)))
    const range = { sinceMs: 1_004, untilMs: 1_006 }
    const wanted = [line(4, OF_HOPPER), line(5, OF_HOPPER)]
    t.strictSame(await home.all(range), wanted)
    t.strictSame(await home.all({ ...range, limit: 5 }), wanted)
    for (const limit of directory ? [undefined, 5] : [])
      t.strictSame(await home.run(readLedger(home.disk, 'data', limit, range).then(collect)), wanted)
  }
})

t.test('no move is missing after the time since which sums are kept', async (t) => {
  for (const directory of ['data', undefined]) {
    const home = new Home()
    await home.open({ directory, holdsLines: true, maxBytes: 64 * KIB })
    home.wallMs = 1_999
    for (let hopper = 0; hopper < 12; hopper++) {
      home.ledger.record(sumOf(numbers(0, 1_000)))
      await home.run(home.ledger.flush())
    }
    t.equal(await home.run(home.ledger.keptSinceMs()), 2_000)
  }
})

t.test(
  'a crash gives back the lines after the last written one, up to one that cannot be given back',
  async (t) => {
    const home = new Home()
    await home.open({ holdsLines: true })
    home.ledger.record(sumOf([0, 1, 2]))
    await home.run(home.ledger.flush())
    home.crash(true)
    const replayed = numbers(0, 7).map((number) =>
      line(number, { ...OF_HOPPER, group: Number(number === 5) }),
    )
    await home.open({ holdsLines: true, replayedLines: () => replayed })
    await home.run(home.ledger.writeLost())
    t.same(told(await home.all()), [0, 1, 2, 'crash', 3, 4])
    await home.run(home.ledger.restored())
    const [gap] = await home.run(newestOf(home.ledger.backwards({}), 1))
    t.same(gap!.entry.unsure, [{ scope: 'world:w', sinceMs: 1_003, untilMs: 1_004 }], 'a copy doubts them')
  },
)

t.test('a keeper forgets the runs of other servers with the files that held their lines', async (t) => {
  const home = new Home()
  await home.open({ maxBytes: 64 * KIB })
  const copies = (await home.run(home.ledger.copies()))!
  const rest = { after: 0, upTo: 1, sinceMs: 1, untilMs: 2, end: undefined, clockOffsetMs: 0 }
  for (let match = 0; match < 600; match++) {
    const run = { id: `match-${match}/1`, replica: `match-${match}@1`, beganMs: 0, previous: undefined }
    const lines = [{ ...line(match), origin: { run: run.id, position: 1 } }]
    await home.run(copies.append({ ...rest, run, lacksMachines: false, lacksWorlds: [] }, lines, () => true))
  }
  const spans = copies.spans()
  t.same([spans.has('match-0/1'), spans.has('match-599/1')], [false, true])
  t.ok(spans.size < 300, `${spans.size} runs`)
})
