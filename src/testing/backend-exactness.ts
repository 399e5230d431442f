import assert from 'node:assert/strict'
import { MAX_SERVER_ID_LENGTH } from '../base/model/identity.js'
import { MAX_WORLD_ID_LENGTH } from '../base/model/names.js'
import type { BackendSession } from '../base/ports/backend.js'
import { type BackendBench, pieceOf, spansOf } from './backend-bench.js'
import type { CheckBackend } from './backend-conformance.js'

/** Names that a collation, a character set, a pattern or a short column would confuse. */
const PARTITIONS = [
  ...['end', 'End', 'end ', 'énd', 'e_d', 'e%', 'e*', 'e.d', 'e}d', 'e\\', "e'", '世界', '地界', '😀', '😁'],
  ...['a', 'b'].map((last) => last.padStart(MAX_WORLD_ID_LENGTH, 'w')),
].map((world) => `world:${world}`)
const SERVERS = [
  ...['a', 'A', 'ab', 'a_b', 'a.b', 'a-b'],
  ...['a', 'b'].map((last) => last.padStart(MAX_SERVER_ID_LENGTH, 's')),
]
const REPLICAS = [...SERVERS.map((server) => `${server}@1`), 'a@10', 'a@1a', 'a@1A']
/** Around the limits of 32-bit integers, of the 14 digits that Lua prints, and of exact doubles. */
const LARGE_NUMBERS = [2 ** 31 - 1, 2 ** 32 - 1, 10 ** 14, Number.MAX_SAFE_INTEGER - 3]
const ALL = { after: 0, maxBytes: 100_000 }

const texts = (all: readonly Uint8Array[]) => all.map((bytes) => Buffer.from(bytes).toString())

/** A backend keeps names and numbers exactly, and clusters apart. */
export function checkExactness(check: CheckBackend): void {
  checkNames(check)
  checkClusters(check)
  checkNumbers(check)
}

function checkNames(check: CheckBackend): void {
  check('names: partitions that differ in any way are separate', async (bench) => {
    const { cells } = await bench.connect('one')
    const pieces = PARTITIONS.map((partition, at) => pieceOf('a@1', 0, at + 1, partition))
    assert.ok(await cells.offer(pieces))
    for (const { bytes, partition, replica, to } of pieces) {
      assert.deepEqual(await cells.positions(partition), [{ replica, to, pieces: 1 }], partition)
      const found = await cells.read({ ...ALL, partition, replica })
      assert.deepEqual(texts(found.map((piece) => piece.bytes)), texts([bytes]))
      assert.equal(found[0]!.partition, partition)
      await cells.forget(partition, replica)
    }
  })

  check('names: replicas that differ in any way are separate, also when one is forgotten', async (bench) => {
    const { cells } = await bench.connect('one')
    const pieces = REPLICAS.map((replica, at) => pieceOf(replica, 0, at + 1))
    assert.ok(await cells.offer(pieces))
    for (const [at, { bytes, replica }] of pieces.entries()) {
      const left = (await cells.positions('')).map((position) => position.replica)
      assert.deepEqual(left.sort(), REPLICAS.slice(at).sort())
      const found = await cells.read({ ...ALL, partition: '', replica })
      assert.deepEqual(texts(found.map((piece) => piece.bytes)), texts([bytes]))
      await cells.forget('', replica)
    }
  })

  check('names: servers that differ in any way have separate mailboxes', async (bench) => {
    const sender = await bench.connect('sender')
    for (const server of SERVERS) {
      const receiver = await bench.connect(server)
      await bench.until(`a message reaches ${server}`, async () => {
        await sender.messages.send(SERVERS.map((to) => ({ to, bytes: Buffer.from(to) })))
        const received = texts(await receiver.messages.receive())
        for (const text of received) assert.equal(text, server)
        return received.length > 0
      })
      await receiver.close()
    }
  })
}

/** Sessions of one server name in clusters whose ids differ in case, or begin alike. */
async function clustersOf(bench: BackendBench): Promise<BackendSession[]> {
  const sessions: BackendSession[] = []
  for (const end of ['-a', '-A', '-ab']) sessions.push(await bench.connect('one', bench.clusterId + end))
  return sessions
}

function checkClusters(check: CheckBackend): void {
  check('clusters: each has a log of its own', async (bench) => {
    const sessions = await clustersOf(bench)
    const commandsOf = (cluster: number) => ['a', 'b'].map((text) => `${cluster}${text}`)
    for (const [cluster, { keys }] of sessions.entries()) {
      assert.equal((await keys.read({ from: 1, maxBytes: 1 })).last, 0)
      const commands = commandsOf(cluster).map((text) => Buffer.from(text))
      assert.equal(await keys.append({ after: 0, commands }), 2)
    }
    for (const [cluster, { keys }] of sessions.entries()) {
      assert.deepEqual(texts((await keys.read({ from: 1, maxBytes: 100 })).commands), commandsOf(cluster))
      await keys.truncate(3)
    }
  })

  check('clusters: each has cells of its own, also when a replica is forgotten', async (bench) => {
    const sessions = await clustersOf(bench)
    for (const [cluster, { cells }] of sessions.entries()) await cells.offer([pieceOf('a@1', 0, cluster + 1)])
    for (const [cluster, { cells }] of sessions.entries()) {
      assert.deepEqual(await cells.positions(''), [{ replica: 'a@1', to: cluster + 1, pieces: 1 }])
      assert.deepEqual(spansOf(await cells.read({ ...ALL, partition: '', replica: 'a@1' })), [
        `0-${cluster + 1}`,
      ])
      await cells.forget('', 'a@1')
    }
  })
}

function checkNumbers(check: CheckBackend): void {
  check('numbers: those of pieces are exact up to 2^53', async (bench) => {
    const { cells } = await bench.connect('one')
    for (const [at, large] of LARGE_NUMBERS.entries()) {
      const replica = `a@${at}`
      assert.ok(await cells.offer([pieceOf(replica, 0, large), pieceOf(replica, large, large + 1)]))
      assert.equal(await cells.offer([pieceOf(replica, large + 2, large + 3)]), false, 'a gap of one')
      assert.ok(await cells.offer([pieceOf(replica, large + 1, large + 2)]))
      assert.equal((await cells.positions('')).find((each) => each.replica === replica)?.to, large + 2)
      const found = await cells.read({ ...ALL, partition: '', replica, after: large + 1 })
      assert.deepEqual(spansOf(found), [`${large + 1}-${large + 2}`])
    }
  })

  check('numbers: the indexes of the log are exact up to 2^53', async (bench) => {
    for (const [at, large] of LARGE_NUMBERS.entries()) {
      const session = await bench.connect('one', `${bench.clusterId}-${at}`)
      const append = (after: number, text: string) =>
        session.keys.append({ after, commands: [Buffer.from(text)] })
      assert.deepEqual(
        [await append(large, 'a'), await append(large, 'x'), await append(large + 1, 'b')],
        [1, 0, 1],
      )
      await session.keys.truncate(large + 2)
      const { commands, first, last } = await session.keys.read({ from: large + 2, maxBytes: 100 })
      assert.deepEqual([first, last, texts(commands)], [large + 2, large + 2, ['b']])
      await session.close()
    }
  })
}
