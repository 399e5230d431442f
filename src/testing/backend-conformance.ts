import assert from 'node:assert/strict'
import {
  type BackendSession,
  MAX_COMMAND_BYTES,
  MAX_COMMANDS_APPENDED,
  MAX_IDENTITY_LENGTH,
  MAX_MESSAGES_SENT,
  MAX_MESSAGES_WAITING,
  MAX_PIECE_BYTES,
  MAX_PIECES_OFFERED,
  MAX_SERVER_MESSAGE_BYTES,
} from '../base/ports/backend.js'
import { BackendBench, type BackendUnderTest, pieceOf, spansOf } from './backend-bench.js'
import { checkExactness } from './backend-exactness.js'
import { checkNodes } from './backend-nodes.js'
import { checkProcesses } from './backend-processes.js'
import type { DefineTest } from './define-test.js'

export type { BackendUnderTest } from './backend-bench.js'

/** Options of `backendConformance`. */
export interface BackendConformanceOptions {
  /** How long a test waits for what must happen, in milliseconds; default 60,000. */
  readonly timeoutMs?: number
  /**
   * A program that calls `backendProcess`. With it the suite also runs servers in operating-system processes of their own. Give it for each
   * store that other processes can reach.
   */
  readonly program?: string | URL
}

/** Defines the test of one rule. Its name is the rule. */
export type CheckBackend = (rule: string, body: (bench: BackendBench) => Promise<void>) => void

/**
 * The conformance suite for a backend. Like `networkConformance`, it defines one test for each rule of the contract.
 * The last tests run whole servers without links, which borrow, settle, audit, lose connections and recover from a
 * store that was rolled back.
 * @param test defines a test: `test` of node:test or vitest, `it` of mocha
 * @param create makes an empty store for one test; the test closes it
 */
export function backendConformance(
  test: DefineTest,
  create: () => BackendUnderTest | Promise<BackendUnderTest>,
  { program, timeoutMs = 60_000 }: BackendConformanceOptions = {},
): void {
  const check: CheckBackend = (rule, body) =>
    test(rule, async () => {
      const bench = new BackendBench(await create(), timeoutMs)
      try {
        await bench.finished(body(bench))
      } finally {
        await bench.close()
      }
    })
  checkSessions(check)
  checkCells(check)
  checkKeys(check)
  checkMessages(check)
  checkExactness(check)
  checkNodes(check)
  if (program !== undefined) checkProcesses(check, program)
}

function checkSessions(check: CheckBackend): void {
  check('sessions: the store has one name for all servers, if it has any', async (bench) => {
    const one = await bench.connect('one')
    const two = await bench.connect('two')
    assert.equal(one.identity, two.identity)
    const length = one.identity?.length ?? 1
    assert.ok(length > 0 && length <= MAX_IDENTITY_LENGTH, `${length} characters`)
    await one.close()
    assert.equal((await bench.connect('one')).identity, two.identity, 'also in a later session')
  })
}

const readAll = ({ cells }: BackendSession, replica: string, after = 0, maxBytes = MAX_PIECE_BYTES) =>
  cells.read({ partition: '', replica, after, maxBytes })

async function endOf({ cells }: BackendSession, replica: string, partition = ''): Promise<number> {
  const positions = await cells.positions(partition)
  return positions.find((position) => position.replica === replica)?.to ?? 0
}

function checkCells(check: CheckBackend): void {
  check(
    'cells: what one server offers, every other one reads, also after all sessions have ended',
    async (bench) => {
      const one = await bench.connect('one')
      assert.deepEqual(await one.cells.positions(''), [], 'a new store is empty')
      assert.ok(await one.cells.offer([pieceOf('a@1', 0, 3), pieceOf('a@1', 3, 4)]))
      await one.close()
      const two = await bench.connect('two')
      assert.deepEqual(await two.cells.positions(''), [{ replica: 'a@1', to: 4, pieces: 2 }])
      const pieces = await readAll(two, 'a@1')
      assert.deepEqual(spansOf(pieces), ['0-3', '3-4'])
      assert.deepEqual(Buffer.from(pieces[0]!.bytes), pieceOf('a@1', 0, 3).bytes)
      assert.deepEqual(spansOf(await readAll(two, 'a@1', 3)), ['3-4'], 'only what follows')
      assert.deepEqual(await readAll(two, 'a@1', 4), [])
      assert.deepEqual(await readAll(two, 'nobody@1'), [])
    },
  )

  check(
    'cells: a piece that leaves a gap is refused, and the others of its offer are stored',
    async (bench) => {
      const { cells } = await bench.connect('one')
      assert.equal(await cells.offer([pieceOf('a@1', 1, 2), pieceOf('b@1', 0, 1)]), false)
      assert.deepEqual(await cells.positions(''), [{ replica: 'b@1', to: 1, pieces: 1 }])
      assert.ok(await cells.offer([pieceOf('a@1', 0, 2)]))
      assert.equal(await cells.offer([pieceOf('a@1', 3, 4)]), false)
      assert.deepEqual(
        spansOf(await cells.read({ partition: '', replica: 'a@1', after: 0, maxBytes: 100 })),
        ['0-2'],
      )
    },
  )

  check('cells: clusters, partitions and replicas are separate', async (bench) => {
    const one = await bench.connect('one')
    const other = await bench.connect('one', `${bench.clusterId}-b`)
    await one.cells.offer([pieceOf('a@1', 0, 1), pieceOf('a@2', 0, 2), pieceOf('a@1', 0, 3, 'world:x')])
    assert.deepEqual([await endOf(one, 'a@1'), await endOf(one, 'a@2')], [1, 2])
    assert.equal(await endOf(one, 'a@1', 'world:x'), 3)
    assert.deepEqual(await other.cells.positions(''), [])
    await one.cells.forget('', 'a@1')
    assert.deepEqual([await endOf(one, 'a@1'), await endOf(one, 'a@2')], [0, 2])
    assert.equal(await endOf(one, 'a@1', 'world:x'), 3)
  })

  check('cells: a piece replaces those within it, and no gap is ever visible', async (bench) => {
    const { cells } = await bench.connect('one')
    const spans = async () => {
      const pieces = await cells.read({ partition: '', replica: 'a@1', after: 0, maxBytes: 10_000 })
      let end = 0
      for (const { from, to } of pieces) {
        assert.ok(from <= end, `a piece begins at ${from}, and those before it end at ${end}`)
        end = Math.max(end, to)
      }
      return spansOf(pieces)
    }
    for (let number = 0; number < 10; number++) await cells.offer([pieceOf('a@1', number, number + 1)])
    await cells.offer([pieceOf('a@1', 0, 6)])
    assert.deepEqual(await spans(), ['0-6', '6-7', '7-8', '8-9', '9-10'])
    await cells.offer([pieceOf('a@1', 2, 3)])
    await spans()
    await cells.offer([pieceOf('a@1', 5, 8)])
    await spans()
    await cells.offer([pieceOf('a@1', 0, 12)])
    assert.deepEqual(await spans(), ['0-12'])
    assert.deepEqual(await cells.positions(''), [{ replica: 'a@1', to: 12, pieces: 1 }])
  })

  check(
    'cells: pieces that overlap replace each other, so copies of a state do not add up',
    async (bench) => {
      const session = await bench.connect('one')
      for (let shift = 0; shift < 5; shift++) {
        const ends = [0, 10 + shift, 20 + shift, 30 + shift]
        assert.ok(await session.cells.offer(ends.slice(1).map((to, at) => pieceOf('a@1', ends[at]!, to))))
      }
      assert.deepEqual(spansOf(await readAll(session, 'a@1')), ['0-14', '14-24', '24-34'])
      assert.deepEqual(await session.cells.positions(''), [{ replica: 'a@1', to: 34, pieces: 3 }])
    },
  )

  check('cells: an offer that comes twice or late changes nothing', async (bench) => {
    const one = await bench.connect('one')
    const two = await bench.connect('two')
    const pieces = [pieceOf('a@1', 0, 2), pieceOf('a@1', 2, 5)]
    for (const { cells } of [one, two, one]) assert.ok(await cells.offer(pieces))
    assert.deepEqual(await two.cells.positions(''), [{ replica: 'a@1', to: 5, pieces: 2 }])
    await one.cells.offer([pieceOf('a@1', 5, 6)])
    await two.cells.offer(pieces)
    assert.equal(await endOf(one, 'a@1'), 6)
  })

  check('cells: servers that offer at the same time lose nothing', async (bench) => {
    const sessions = await Promise.all(['one', 'two', 'three', 'four'].map((name) => bench.connect(name)))
    await Promise.all(
      sessions.map(async ({ cells }, server) => {
        for (let number = 0; number < 30; number++) {
          const shared = cells.offer([pieceOf('shared@1', number, number + 1)])
          const own = cells.offer([pieceOf(`own@${server}`, number, number + 1)])
          assert.deepEqual(await Promise.all([shared, own]), [true, true])
        }
      }),
    )
    for (const replica of ['shared@1', 'own@0', 'own@1', 'own@2', 'own@3']) {
      const pieces = await readAll(sessions[0]!, replica)
      assert.deepEqual(
        spansOf(pieces),
        Array.from({ length: 30 }, (_, number) => `${number}-${number + 1}`),
      )
    }
  })

  check('cells: the largest piece and the largest offer are taken, and read in parts', async (bench) => {
    const one = await bench.connect('one')
    const bytes = new Uint8Array(MAX_PIECE_BYTES).map((_, index) => index * 7)
    assert.ok(await one.cells.offer([{ ...pieceOf('a@1', 0, 1), bytes }]))
    const [largest] = await readAll(one, 'a@1', 0, 1)
    assert.equal(Buffer.compare(largest!.bytes, bytes), 0)
    const pieces = Array.from({ length: MAX_PIECES_OFFERED }, (_, at) => pieceOf('b@1', at, at + 1))
    assert.ok(await one.cells.offer(pieces))
    let after = 0
    for (let parts = 0; after < MAX_PIECES_OFFERED; parts++) {
      const part = await readAll(one, 'b@1', after, 100)
      assert.ok(part.length > 0 && part.length < 20, `${part.length} pieces for 100 bytes`)
      after = part.at(-1)!.to
      assert.ok(parts < MAX_PIECES_OFFERED)
    }
  })
}

const command = (text: string) => Buffer.from(text)
const texts = (commands: readonly Uint8Array[]) => commands.map((bytes) => Buffer.from(bytes).toString())

function checkKeys(check: CheckBackend): void {
  check('keys: commands have one order, and stay after all sessions have ended', async (bench) => {
    const one = await bench.connect('one')
    assert.deepEqual(await one.keys.read({ from: 1, maxBytes: 100 }), { first: 1, last: 0, commands: [] })
    assert.equal(await one.keys.append({ after: 0, commands: [command('a'), command('b')] }), 2)
    await one.close()
    const two = await bench.connect('two')
    assert.equal(await two.keys.append({ after: 2, commands: [command('c')] }), 1)
    const { commands, first, last } = await two.keys.read({ from: 1, maxBytes: 100 })
    assert.deepEqual([first, last, texts(commands)], [1, 3, ['a', 'b', 'c']])
    assert.deepEqual(texts((await two.keys.read({ from: 3, maxBytes: 100 })).commands), ['c'])
    assert.deepEqual((await two.keys.read({ from: 4, maxBytes: 100 })).commands, [])
  })

  check('keys: a server that appends after another index than the last one stores nothing', async (bench) => {
    const { keys } = await bench.connect('one')
    await keys.append({ after: 0, commands: [command('a'), command('b')] })
    for (const after of [0, 1, 3]) assert.equal(await keys.append({ after, commands: [command('x')] }), 0)
    assert.deepEqual(texts((await keys.read({ from: 1, maxBytes: 100 })).commands), ['a', 'b'])
  })

  check(
    'keys: of servers that append at the same time, one is first, and all see it at once',
    async (bench) => {
      const names = ['one', 'two', 'three', 'four']
      const sessions = await Promise.all(names.map((name) => bench.connect(name)))
      await sessions[0]!.keys.append({ after: 0, commands: [command('begin')] })
      const appended = await Promise.all(
        sessions.map(async ({ keys }, server) => {
          const own: string[] = []
          while (own.length < 10) {
            const { last } = await keys.read({ from: 1, maxBytes: 1 })
            const text = `${server}-${own.length}`
            if ((await keys.append({ after: last, commands: [command(text)] })) === 0) continue
            const page = await keys.read({ from: last + 1, maxBytes: 1 })
            assert.deepEqual(texts(page.commands).slice(0, 1), [text], 'it has the next index')
            own.push(text)
          }
          return own
        }),
      )
      const { commands, last } = await sessions[0]!.keys.read({ from: 2, maxBytes: 10_000 })
      assert.equal(last, 41)
      assert.deepEqual(texts(commands).sort(), appended.flat().sort())
    },
  )

  check('keys: a log that was cut keeps its last index; a new one begins at any', async (bench) => {
    const { keys } = await bench.connect('one')
    assert.equal(await keys.append({ after: 7, commands: [command('h'), command('i')] }), 2)
    assert.deepEqual(await keys.read({ from: 1, maxBytes: 100 }), { first: 8, last: 9, commands: [] })
    await keys.truncate(9)
    await keys.truncate(8)
    const { commands, ...ends } = await keys.read({ from: 9, maxBytes: 100 })
    assert.deepEqual([ends, texts(commands)], [{ first: 9, last: 9 }, ['i']])
    await keys.truncate(10)
    assert.deepEqual(await keys.read({ from: 9, maxBytes: 100 }), { first: 10, last: 9, commands: [] })
    assert.equal(await keys.append({ after: 0, commands: [command('x')] }), 0)
    assert.equal(await keys.append({ after: 9, commands: [command('j')] }), 1)
  })

  check('keys: the largest command is taken, and many at once', async (bench) => {
    const { keys } = await bench.connect('one')
    const bytes = new Uint8Array(MAX_COMMAND_BYTES).map((_, index) => index * 7)
    assert.equal(await keys.append({ after: 0, commands: [bytes] }), 1)
    const { commands } = await keys.read({ from: 1, maxBytes: 1 })
    assert.equal(Buffer.compare(commands[0]!, bytes), 0)
    const many = Array.from({ length: MAX_COMMANDS_APPENDED }, (_, at) => command(String(at)))
    for (let stored = 0; stored < many.length; ) {
      const next = await keys.append({ after: 1 + stored, commands: many.slice(stored) })
      assert.ok(next > 0, 'it may store a part, but not nothing')
      stored += next
    }
    assert.deepEqual(texts((await keys.read({ from: 2, maxBytes: 10_000 })).commands), texts(many))
  })
}

function checkMessages(check: CheckBackend): void {
  check('messages: each reaches the server that it is for, and no other one', async (bench) => {
    const one = await bench.connect('one')
    const two = await bench.connect('two')
    const stranger = await bench.connect('two', `${bench.clusterId}-b`)
    const largest = new Uint8Array(MAX_SERVER_MESSAGE_BYTES).map((_, index) => index * 7)
    const heard = new Set<string>()
    // Messages may be lost, so keep sending until they arrive.
    await bench.until('messages arrive', async () => {
      await one.messages.send([
        { to: 'two', bytes: command('hello') },
        { to: 'two', bytes: largest },
        { to: 'nobody', bytes: command('lost') },
      ])
      for (const bytes of await two.messages.receive()) {
        heard.add(bytes.length === largest.length ? 'largest' : Buffer.from(bytes).toString())
        if (bytes.length === largest.length) assert.equal(Buffer.compare(bytes, largest), 0)
      }
      return heard.size >= 2
    })
    assert.deepEqual([...heard].sort(), ['hello', 'largest'])
    assert.deepEqual([...(await one.messages.receive()), ...(await stranger.messages.receive())], [])
  })

  check('messages: a server that takes none costs a bounded space', async (bench) => {
    const one = await bench.connect('one')
    const two = await bench.connect('two')
    const messages = Array.from({ length: MAX_MESSAGES_SENT }, () => ({ to: 'two', bytes: command('x') }))
    for (let sent = 0; sent < 2 * MAX_MESSAGES_WAITING; sent += messages.length)
      await one.messages.send(messages)
    // Make a round trip on each session first, or messages still in flight would count as kept.
    for (const { cells } of [one, two]) await cells.positions('')
    let received = 0
    await bench.until('the messages end', async () => {
      const part = await two.messages.receive()
      assert.ok(part.length <= MAX_MESSAGES_SENT)
      received += part.length
      return part.length === 0
    })
    assert.ok(received <= MAX_MESSAGES_WAITING, `${received} messages were kept`)
  })
}
