import t from 'tap'
import type { Backend, BackendSession, CellPiece, LogAppend } from '../../src/base/ports/backend.js'
import { MemoryBackend } from '../../src/index.js'
import { backendConformance } from '../../src/testing.js'

/** What a session of the right backend is changed into. */
type Change = (session: BackendSession) => Partial<BackendSession>

/** A backend in memory of which each session is changed. */
function changed(backend: Backend, change: Change): Backend {
  const connect: Backend['connect'] = async (options) => {
    const session = await backend.connect(options)
    return { ...session, ...change(session) }
  }
  return { name: 'wrong', connect }
}

/** The rules of the contract that a backend breaks; without the tests of whole servers, which take long to give up. */
async function brokenRules(open: () => Backend): Promise<string[]> {
  const rules: [string, () => Promise<void>][] = []
  const define = (name: string, body: () => Promise<void>) => rules.push([name, body])
  backendConformance(define, () => ({ open, close: async () => undefined }), { timeoutMs: 1_000 })
  const broken: string[] = []
  for (const [rule, body] of rules.filter(([name]) => /^\w+:/.test(name))) {
    await body().catch(() => broken.push(rule))
  }
  return broken
}

const nothing: Change = () => ({
  cells: {
    positions: async () => [],
    read: async () => [],
    offer: async () => true,
    forget: async () => undefined,
  },
  keys: {
    read: async () => ({ first: 1, last: 0, commands: [] }),
    append: async ({ commands }) => commands.length,
    truncate: async () => undefined,
  },
  messages: { send: async () => undefined, receive: async () => [] },
})

/** Offers and commands take effect twice. */
const doubling: Change = ({ keys }) => ({
  keys: {
    ...keys,
    append: async ({ after, commands }: LogAppend) => {
      const stored = await keys.append({ after, commands })
      if (stored > 0) await keys.append({ after: after + stored, commands })
      return stored
    },
  },
})

/** The first piece of a replica is gone once there are three. */
const forgetting: Change = ({ cells }) => ({
  cells: {
    ...cells,
    read: async (query) => {
      const pieces = await cells.read(query)
      return pieces.length > 2 ? pieces.slice(1) : pieces
    },
  },
})

/** The end of a session takes back its last piece. */
const goingBack: Change = ({ cells, close }) => {
  let last: CellPiece | undefined
  return {
    cells: {
      ...cells,
      offer: async (pieces) => {
        last = pieces.at(-1)
        return cells.offer(pieces)
      },
    },
    close: async () => {
      if (last) await cells.forget(last.partition, last.replica)
      await close()
    },
  }
}

/** Two servers that look at the same moment both append. */
const withoutComparison: Change = ({ keys }) => ({
  keys: {
    ...keys,
    append: async ({ commands }) => {
      const { last } = await keys.read({ from: 1, maxBytes: 1 })
      return keys.append({ after: last, commands })
    },
  },
})

t.test('the backend in memory breaks no rule', async (t) => {
  const backend = new MemoryBackend()
  t.same(await brokenRules(() => backend), [])
})

/** Partitions are stored under what is left of their names. */
const folding =
  (fold: (name: string) => string): Change =>
  ({ cells }) => ({
    cells: {
      positions: (partition) => cells.positions(fold(partition)),
      read: async (query) => {
        const pieces = await cells.read({ ...query, partition: fold(query.partition) })
        return pieces.map((piece) => ({ ...piece, partition: query.partition }))
      },
      offer: (pieces) => cells.offer(pieces.map((piece) => ({ ...piece, partition: fold(piece.partition) }))),
      forget: (partition, replica) => cells.forget(fold(partition), replica),
    },
  })

const forgettingByPrefix: Change = ({ cells }) => ({
  cells: {
    ...cells,
    async forget(partition, prefix) {
      for (const { replica } of await cells.positions(partition))
        if (replica.startsWith(prefix)) await cells.forget(partition, replica)
    },
  },
})

const narrowCells: Change = ({ cells }) => ({
  cells: {
    ...cells,
    offer: (pieces) => cells.offer(pieces.map((piece) => ({ ...piece, to: piece.to >>> 0 }))),
  },
})

const narrowLog: Change = ({ keys }) => ({
  keys: { ...keys, append: ({ after, commands }) => keys.append({ after: after >>> 0, commands }) },
})

const caselessMail: Change = ({ messages }) => ({
  messages: {
    ...messages,
    send: (sent) => messages.send(sent.map((each) => ({ ...each, to: each.to.toLowerCase() }))),
  },
})

/** All clusters of a test have one log. */
function oneLog(): () => Backend {
  const store = new MemoryBackend()
  let count = 0
  const connect: Backend['connect'] = async (options) => {
    const clusterId = `all-${options.clusterId.split('-')[1]}`
    const { keys } = await store.connect({ ...options, clusterId, serverId: `s${count++}` })
    return { ...(await store.connect(options)), keys }
  }
  return () => ({ name: 'wrong', connect })
}

const WRONG: readonly [name: string, open: () => () => Backend, rule: RegExp][] = [
  [
    'one that does nothing',
    () => () => changed(new MemoryBackend(), nothing),
    /^cells: what one server offers/,
  ],
  ['one that keeps everything in the client', () => () => new MemoryBackend(), /every other one reads/],
  ['one that doubles', shared(doubling), /^keys: commands have one order/],
  ['one that forgets', shared(forgetting), /no gap is ever visible/],
  ['one that goes back', shared(goingBack), /after all sessions have ended/],
  ['one that compares nothing', shared(withoutComparison), /another index than the last one stores nothing/],
  ['one that ignores case', shared(folding((name) => name.toLowerCase())), /^names: partitions/],
  [
    'one that knows only Latin-1',
    shared(folding((name) => name.replace(/[\u0100-\uffff]/g, '?'))),
    /^names: partitions/,
  ],
  ['one that pads names', shared(folding((name) => name.trimEnd())), /^names: partitions/],
  ['one that cuts names short', shared(folding((name) => name.slice(0, 128))), /^names: partitions/],
  ['one that forgets by prefix', shared(forgettingByPrefix), /^names: replicas/],
  ['one whose mailboxes ignore case', shared(caselessMail), /^names: servers/],
  ['one with 32-bit positions', shared(narrowCells), /^numbers: those of pieces/],
  ['one with 32-bit indexes', shared(narrowLog), /^numbers: the indexes/],
  ['one with one log for all clusters', oneLog, /^clusters: each has a log/],
]

function shared(change: Change): () => () => Backend {
  return () => {
    const backend = new MemoryBackend()
    return () => changed(backend, change)
  }
}

for (const [name, make, rule] of WRONG) {
  t.test(`${name} breaks a rule that has a name`, async (t) => {
    const broken = await brokenRules(make())
    t.ok(
      broken.some((each) => rule.test(each)),
      broken.join('; '),
    )
  })
}

t.test('servers without links notice a backend that does nothing', async (t) => {
  const bodies = new Map<string, () => Promise<void>>()
  const open = () => changed(new MemoryBackend(), nothing)
  backendConformance(
    (name, body) => bodies.set(name, body),
    () => ({ open, close: async () => undefined }),
    { timeoutMs: 1_000 },
  )
  const rule = 'servers without links deposit, borrow, settle and audit'
  await t.rejects(bodies.get(rule)!(), /did not retain the data written to it/)
})
