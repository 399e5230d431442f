import { crc32 } from 'node:zlib'
import t from 'tap'
import { FrameError } from '../../../src/base/model/errors.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { PackCopies } from '../../../src/durable/dormant/pack-copies.js'
import { PackShelf } from '../../../src/durable/dormant/pack-shelf.js'
import { coreOf } from '../../../src/node/internals.js'
import { deltaFromTuple, deltaToTuple } from '../../../src/state/codec/delta-codec.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { diskOf, ORE, sharedOf, sleepyMesh, stock, untilAsleep, vault } from './vaults.js'

const MUTATIONS = Number(process.env.SILO_TEST_MUTATIONS ?? 1_500)

// Two packs with two writers, grants, large numbers and large items.
const mesh = sleepyMesh(t, { packGrowth: 0, pageBytes: 256 })
const a = await mesh.start('a')
const b = await mesh.start('b')
stock(a)
await untilAsleep(mesh, a)
for (const number of [1, 2, 3]) await mesh.passUntil(b.storage(vault(number)).take(ORE, 30))
await mesh.pass(500)
await untilAsleep(mesh, a)
const { shelf } = coreOf(a).durableState.dormancy!
const record = shelf.recordOf(sharedOf(a))
const files = shelf.filesOf(sharedOf(a))
const { packs } = sharedOf(a).sleepers.cells.stack!
const originals = files.map(({ path }) => Buffer.from(diskOf(a).image().get(path)!))

/** By level, where each frame lies, checksum included. */
const frames = packs.map(({ index }, level) => {
  const between = (starts: readonly number[]) => starts.slice(1).map((end, at) => [starts[at]!, end] as const)
  const bytes = originals[level]!
  const { indexStart } = files[level]!.name
  return {
    blocks: between([...index.blocks.starts]),
    pages: index.writers.flatMap((writer) => between(writer?.starts ?? [])),
    index: [[indexStart + 4, bytes.length] as const],
  }
})

/** Changes a frame and gives it a valid checksum, as a faulty sender would. */
function altered(
  level: number,
  [start, end]: readonly [number, number],
  alter: (frame: Buffer) => void,
  from = originals,
) {
  const bytes = Buffer.from(from[level]!)
  const frame = bytes.subarray(start, end - 4)
  alter(frame)
  bytes.writeUInt32LE(crc32(frame, (files[level]!.name.mark + start) >>> 0), end - 4)
  return from.map((each, at) => (at === level ? bytes : each))
}

/** An environment whose disk has just these packs, under any of their names. */
function environmentOf(contents: readonly Buffer[]) {
  const openRead = async (path: string) => {
    const bytes = contents[files.findIndex((file) => path.startsWith(file.path))]!
    const readNow = (offset: number, length: number) => bytes.subarray(offset, offset + length)
    return {
      size: bytes.length,
      readNow,
      read: async (...range: [number, number]) => readNow(...range),
      close: async () => undefined,
    }
  }
  const { disk, random, scheduler } = coreOf(a).environment
  return {
    random,
    disk: Object.assign(Object.create(disk), { openRead }),
    scheduler: Object.assign(Object.create(scheduler), { soon: queueMicrotask }),
  }
}

const check = (contents: readonly Buffer[]) =>
  new PackCopies(environmentOf(contents), '/data').check(record, new AbortController().signal)

/** Wakes every storage and cuts every delta, and returns whether both show the cells that the index has summed. */
async function isConsistent(
  contents: readonly Buffer[],
  lastNumbers: ReadonlyMap<string, number>,
): Promise<boolean> {
  const [opened, fed] = [new Partition(''), new Partition('')]
  await new PackShelf({
    environment: environmentOf(contents),
    directory: '/data',
    logger: silentLogger,
  }).attach(opened, record)
  for (const [replica, known] of lastNumbers) {
    opened.replica(replica)!.known = known
    const delta = opened.deltaSince(replica, 0, Number.POSITIVE_INFINITY)
    if (delta) fed.merge(deltaFromTuple(deltaToTuple(delta)))
  }
  const { storages } = opened.table
  for (let ordinal = 0; ordinal < storages.count; ordinal++)
    opened.table.findNamespace(CellKind.counter, storages.nameOf(ordinal))
  return (
    opened.sleepers.cells
      .liveWriters()
      .every(({ cells, sums }) => cells === 0 && sums.every((sum) => sum === 0)) &&
    opened.replicas().every(({ checksum, replica }) => checksum === (fed.replica(replica)?.checksum ?? 0))
  )
}

t.test('a sound stack passes', async (t) => {
  const { largeKeys, lastNumbers } = await check(originals)
  t.ok(packs.length > 1)
  t.equal(lastNumbers.size, 2)
  t.equal(new Set(largeKeys).size, 1)
  t.ok(await isConsistent(originals, lastNumbers))
})

t.test('a quantity that was raised is refused, in a block alone and in its page too', async (t) => {
  const block = frames[0]!.blocks[0]!
  const cell = Buffer.from(originals[0]!.subarray(block[0], block[0] + 1 + originals[0]![block[0]]!))
  // The amount deposited is the last field but one. Raising the amount withdrawn as well leaves the summary true.
  const raise = (frame: Buffer) => {
    const end = frame.indexOf(cell) + cell.length
    frame[end - 2]! += 1
    frame[end - 1]! += 1
  }
  const inBlock = altered(0, block, raise)
  await t.rejects(check(inBlock), { message: 'the pages do not hold the cells of the blocks' })
  const page = frames[0]!.pages.find((range) => originals[0]!.subarray(...range).includes(cell))!
  await t.rejects(check(altered(0, page, raise, inBlock)), {
    message: /the cells of a@\w+ do not have the checksum/,
  })
})

t.test('a pack that is cut short anywhere is refused', async (t) => {
  for (let size = 0; size < originals[0]!.length; size += 397)
    await t.rejects(check([originals[0]!.subarray(0, size), ...originals.slice(1)]), FrameError)
})

t.test(
  'seeded mutations with valid checksums are refused, or leave a stack that is consistent',
  async (t) => {
    const problems = new Set<string>()
    const wrong: string[] = []
    for (let seed = 1; seed <= MUTATIONS; seed++) {
      const random = new SeededRandom(seed)
      const level = random.integer(0, packs.length - 1)
      const { blocks, index, pages } = frames[level]!
      const frame = random.pick(random.pick([blocks, blocks, pages, index]))
      const at = random.integer(0, frame[1] - frame[0] - 5)
      const run = Buffer.alloc(
        random.pick([1, 1, 1, 2, 12]),
        random.pick([0, 1, 0x7f, 0x80, 0xff, random.integer(0, 255)]),
      )
      const before = originals[level]!.subarray(frame[0], frame[1] - 4)
      let contents = altered(level, frame, (bytes) => run.copy(bytes, at))
      // The same change in the page lets a mutation get past the comparison of the two copies.
      const context = before.subarray(Math.max(0, at - 3), at + 3)
      const twin =
        blocks.includes(frame) &&
        pages.find((range) => originals[level]!.subarray(...range).includes(context))
      if (twin)
        contents = altered(
          level,
          twin,
          (bytes) => run.copy(bytes, bytes.indexOf(context) + Math.min(3, at)),
          contents,
        )
      try {
        const { lastNumbers } = await check(contents)
        const isSound = await isConsistent(contents, lastNumbers).catch((error: unknown) => String(error))
        if (isSound !== true) wrong.push(`seed ${seed} passes: ${isSound}`)
      } catch (error) {
        if (error instanceof FrameError) problems.add(error.message.replace(/\S*[@\d]\S*/g, ''))
        else wrong.push(`seed ${seed} throws ${error}`)
      }
    }
    t.same(wrong, [])
    for (const problem of ['a storage has a cell twice', 'the summary of  does not match its cells'])
      t.ok(problems.has(problem), problem)
    t.ok(problems.size >= 12, `the mutations met ${problems.size} different checks`)
  },
)
