import assert from 'node:assert/strict'
import { DirectoryInUseError, DiskError, FileNotFoundError } from '../base/model/errors.js'
import type { Disk, ReadFile } from '../base/ports/environment.js'
import type { DefineTest } from './define-test.js'

/** A disk for one test. */
export interface DiskUnderTest {
  /** The disk. */
  readonly disk: Disk
  /** A directory that exists and is empty. */
  readonly directory: string
  /** Waits for a result. A disk in virtual time lets its time pass meanwhile. */
  readonly passUntil: <T>(operation: Promise<T>) => Promise<T>
  /** Removes what the test has made. */
  readonly close: () => Promise<void>
}

/**
 * The conformance suite of a disk: what every `Disk` must do, as far as one can see it without a loss of power. It
 * defines one test for each rule, as `networkConformance` does.
 *
 * @param test defines a test: `test` of node:test or vitest, `it` of mocha
 * @param create makes the disk for one test; the test closes it
 */
export function diskConformance(
  test: DefineTest,
  create: () => DiskUnderTest | Promise<DiskUnderTest>,
): void {
  const check = (name: string, body: (bench: DiskUnderTest) => Promise<void>) =>
    test(name, async () => {
      const bench = await create()
      try {
        await body(bench)
      } finally {
        await bench.close()
      }
    })

  check(
    'appends in order, whatever the chunks, and reads back any range',
    async ({ disk, directory, passUntil }) => {
      const path = `${directory}/a`
      const file = await passUntil(disk.openAppend(path))
      assert.equal(file.size, 0, 'a new file is empty')
      await passUntil(file.append([], { durable: true }))
      await passUntil(file.append([bytes(1), new Uint8Array(0), bytes(2, 3)], { durable: true }))
      await passUntil(file.append([bytes(4)], { durable: false }))
      await passUntil(file.append([new Uint8Array(0)], { durable: false }))
      await passUntil(file.append([bytes(5, 6)], { durable: true }))
      assert.equal(file.size, 6)
      await passUntil(file.close())
      const reader = await passUntil(disk.openRead(path))
      assert.equal(reader.size, 6)
      assert.deepEqual(
        await passUntil(reader.read(0, 100)),
        bytes(1, 2, 3, 4, 5, 6),
        'shorter only at the end',
      )
      assert.deepEqual(await passUntil(reader.read(2, 3)), bytes(3, 4, 5))
      assert.deepEqual(await passUntil(reader.read(6, 1)), bytes(), 'nothing at the end')
      assert.deepEqual(await passUntil(reader.read(9, 1)), bytes(), 'nothing behind it')
      await passUntil(reader.close())
    },
  )

  check('takes many chunks and many bytes in one append', async ({ disk, directory, passUntil }) => {
    const file = await passUntil(disk.openAppend(`${directory}/a`))
    const small = Array.from({ length: 5000 }, (_, position) => bytes(position % 251, position % 7))
    const large = [pattern(3_000_000), pattern(1_500_001)]
    await passUntil(file.append(small, { durable: true }))
    await passUntil(file.append(large, { durable: true }))
    assert.equal(file.size, 10_000 + 4_500_001)
    const reader = await passUntil(disk.openRead(`${directory}/a`))
    assert.ok(Buffer.concat([...small, ...large]).equals(await readAll(reader, passUntil)))
    await passUntil(reader.close())
    await passUntil(file.close())
  })

  check('opening again goes on at the end', async ({ disk, directory, passUntil }) => {
    for (const byte of [7, 8, 9]) {
      const file = await passUntil(disk.openAppend(`${directory}/a`))
      assert.equal(file.size, byte - 7)
      await passUntil(file.append([bytes(byte)], { durable: byte !== 8 }))
      await passUntil(file.close())
    }
    assert.deepEqual(await contents(disk, `${directory}/a`, passUntil), bytes(7, 8, 9))
  })

  check('truncates, and appends from there', async ({ disk, directory, passUntil }) => {
    const file = await passUntil(disk.openAppend(`${directory}/a`))
    await passUntil(file.append([pattern(10_000)], { durable: true }))
    await passUntil(file.truncate(4))
    assert.equal(file.size, 4)
    await passUntil(file.append([bytes(99)], { durable: true }))
    await passUntil(file.truncate(5))
    assert.deepEqual(await contents(disk, `${directory}/a`, passUntil), Uint8Array.of(...pattern(4), 99))
    await passUntil(file.truncate(0))
    assert.equal(file.size, 0)
    await passUntil(file.close())
  })

  check(
    'reserves zeros behind the end, which nothing appended suffers from',
    async ({ disk, directory, passUntil }) => {
      const path = `${directory}/a`
      const file = await passUntil(disk.openAppend(path))
      await passUntil(file.append([pattern(1000)], { durable: true }))
      file.reserve(100_000)
      assert.equal(file.size, 1000, 'they do not count')
      // Append during the preallocation, within the reserved space, and beyond it.
      const expected = [pattern(1000)]
      for (const length of [200_000, 10, 3000, 150_000, 1]) {
        expected.push(pattern(length))
        await passUntil(file.append([pattern(length)], { durable: true }))
        file.reserve(100_000)
      }
      const { size } = file
      const all = await contents(disk, path, passUntil)
      assert.ok(Buffer.concat(expected).equals(all.subarray(0, size)))
      assert.ok(all.subarray(size).every((byte) => byte === 0))
      await passUntil(file.truncate(500))
      assert.equal((await contents(disk, path, passUntil)).length, 500, 'cut off')
      await passUntil(file.append([bytes(1)], { durable: true }))
      file.reserve(100_000)
      await passUntil(file.append([bytes(2)], { durable: true }))
      await passUntil(file.close())
      assert.deepEqual((await contents(disk, path, passUntil)).subarray(500), bytes(1, 2), 'gone when closed')
    },
  )

  check('one write at a time, none after close', async ({ disk, directory, passUntil }) => {
    const file = await passUntil(disk.openAppend(`${directory}/a`))
    const first = file.append([bytes(1)], { durable: true })
    await assert.rejects(passUntil(file.append([bytes(2)], { durable: true })), DiskError)
    await passUntil(first)
    await passUntil(file.close())
    await assert.rejects(passUntil(file.append([bytes(3)], { durable: true })), DiskError)
    assert.deepEqual(await contents(disk, `${directory}/a`, passUntil), bytes(1))
  })

  check('lists, renames over, removes', async ({ disk, directory, passUntil }) => {
    for (const [name, byte] of [
      ['b', 1],
      ['a', 2],
      ['c', 3],
    ] as const) {
      const file = await passUntil(disk.openAppend(`${directory}/${name}`))
      await passUntil(file.append([bytes(byte)], { durable: true }))
      await passUntil(file.close())
    }
    assert.deepEqual(await passUntil(disk.list(directory)), ['a', 'b', 'c'])
    await passUntil(disk.rename(`${directory}/c`, `${directory}/a`))
    await passUntil(disk.syncDirectory(directory))
    assert.deepEqual(await passUntil(disk.list(directory)), ['a', 'b'])
    assert.deepEqual(
      await contents(disk, `${directory}/a`, passUntil),
      bytes(3),
      'what was renamed is in its place',
    )
    await passUntil(disk.remove(`${directory}/b`))
    assert.deepEqual(await passUntil(disk.list(directory)), ['a'])
  })

  check('an open reader outlives the removal of its file', async ({ disk, directory, passUntil }) => {
    const file = await passUntil(disk.openAppend(`${directory}/a`))
    await passUntil(file.append([bytes(1, 2)], { durable: true }))
    await passUntil(file.close())
    const reader = await passUntil(disk.openRead(`${directory}/a`))
    await passUntil(disk.remove(`${directory}/a`))
    assert.deepEqual(await passUntil(reader.read(0, 2)), bytes(1, 2))
    await passUntil(reader.close())
  })

  check(
    'directories: with their parents, again, and missing ones',
    async ({ disk, directory, passUntil }) => {
      await passUntil(disk.makeDirectory(`${directory}/x/y/z`))
      await passUntil(disk.makeDirectory(`${directory}/x/y/z`))
      assert.deepEqual(await passUntil(disk.list(`${directory}/x/y/z`)), [])
      await passUntil((await passUntil(disk.openAppend(`${directory}/x/y/z/a`))).close())
      await assert.rejects(passUntil(disk.openRead(`${directory}/nothing`)), FileNotFoundError)
      await assert.rejects(passUntil(disk.openAppend(`${directory}/no/where`)), FileNotFoundError)
      await assert.rejects(passUntil(disk.list(`${directory}/nowhere`)), FileNotFoundError)
      await assert.rejects(passUntil(disk.remove(`${directory}/nothing`)), FileNotFoundError)
      await assert.rejects(
        passUntil(disk.rename(`${directory}/nothing`, `${directory}/a`)),
        FileNotFoundError,
      )
    },
  )

  check('a lock is exclusive until it is released, once', async ({ disk, directory, passUntil }) => {
    await passUntil(disk.makeDirectory(`${directory}/other`))
    const lock = await passUntil(disk.lock(directory))
    await assert.rejects(passUntil(disk.lock(directory)), DirectoryInUseError)
    const other = await passUntil(disk.lock(`${directory}/other`))
    await passUntil(lock.release())
    const again = await passUntil(disk.lock(directory))
    await passUntil(again.release())
    await passUntil(other.release())
  })
}

function bytes(...values: number[]): Uint8Array {
  return Uint8Array.from(values)
}

function pattern(length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, position) => (position * 31 + (position >> 8)) & 255)
}

async function contents(
  disk: Disk,
  path: string,
  passUntil: DiskUnderTest['passUntil'],
): Promise<Uint8Array> {
  const reader = await passUntil(disk.openRead(path))
  const all = await readAll(reader, passUntil)
  await passUntil(reader.close())
  return all
}

async function readAll(reader: ReadFile, passUntil: DiskUnderTest['passUntil']): Promise<Uint8Array> {
  return passUntil(reader.read(0, reader.size))
}
