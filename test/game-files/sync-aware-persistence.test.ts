import fc from 'fast-check'
import t from 'tap'
import { DamagedStateError, OutdatedStateError } from '../../src/base/model/errors.js'
import type { SyncProvider } from '../../src/base/model/sync-provider.js'
import type {
  PersistenceProvider,
  SavedState,
  StateCodec,
  StateResolver,
} from '../../src/game-files/saved-state.js'
import { MAX_RUNS, MAX_VERSION_ENTRIES } from '../../src/game-files/state-versions.js'
import { SyncAwarePersistence } from '../../src/game-files/sync-aware-persistence.js'
import { Registers } from './registers.js'

type Names = readonly string[]

const codec: StateCodec<Names> = {
  encode: (names) => new TextEncoder().encode(JSON.stringify(names)),
  decode: (bytes) => JSON.parse(new TextDecoder().decode(bytes)) as Names,
}
const union: StateResolver<Names> = {
  resolve: (local, remote) => [...new Set([...local, ...remote])].sort(),
}

/** A host's file in memory. */
class File implements PersistenceProvider<Names> {
  saved: SavedState<Names> | undefined
  failure: Error | undefined

  async load() {
    if (this.failure) throw this.failure
    return this.saved
  }

  async save(saved: SavedState<Names>) {
    this.failure = undefined
    this.saved = saved
  }
}

function server(registers: Registers, serverId: string, resolver = union, local = new File()) {
  const provider = registers.provider(serverId)
  const open = () => new SyncAwarePersistence({ provider, serverId, key: 'names', local, codec, resolver })
  return { local, open, persistence: open() }
}

t.test('a state goes from one server to another, and heals a file', async (t) => {
  const registers = new Registers()
  const a = server(registers, 'a')
  const b = server(registers, 'b')
  t.match(await a.persistence.load(), { state: undefined, source: 'none', problems: [], conflicts: [] })
  await a.persistence.save(['x'])
  registers.deliverAll()
  t.match(await b.persistence.load(), { state: ['x'], source: 'cluster', problems: [] })
  t.same(b.local.saved?.state, ['x'], 'the missing file is there now')
  await b.persistence.save(['x', 'y'])
  registers.deliverAll()
  const { state, source, problems } = await a.open().load()
  t.same([state, source], [['x', 'y'], 'cluster'])
  t.ok(problems[0] instanceof OutdatedStateError, 'the file was older')
  const failure = new DamagedStateError('its checksum does not fit')
  a.local.failure = failure
  t.match(await a.open().load(), { state: ['x', 'y'], source: 'cluster', problems: [failure] })
  t.equal(a.local.failure, undefined, 'written again')
  t.match(await a.open().load(), { state: ['x', 'y'], source: 'local', problems: [] })
})

t.test('a cluster that does not answer does not stop the start', async (t) => {
  const registers = new Registers()
  const a = server(registers, 'a')
  await a.persistence.save(['x'])
  registers.isSplit = true
  const { state, source, problems } = await a.open().load()
  t.same([state, source, problems.map(String)], [['x'], 'local', ['Error: no quorum']])
})

t.test('a person decides where the resolver says so', async (t) => {
  const registers = new Registers()
  const manual = { ...union, requiresManualResolution: () => true }
  const a = server(registers, 'a', manual)
  const b = server(registers, 'b', manual)
  await a.persistence.save(['x'])
  await b.persistence.save(['y'])
  registers.deliverAll()
  const found = await a.persistence.load()
  t.same([found.state, found.conflicts], [['x'], [{ writer: 'b', remote: ['y'] }]])
  const saved = await a.persistence.save(['chosen'])
  t.same([saved.state, saved.conflicts], [['chosen'], []])
  registers.deliverAll()
  t.match(await b.persistence.load(), { state: ['chosen'], source: 'cluster', conflicts: [] })
})

t.test('a resolver or a codec that throws loses nothing', async (t) => {
  const registers = new Registers()
  const failure = new Error('cannot merge')
  const a = server(registers, 'a', {
    resolve: () => {
      throw failure
    },
  })
  const b = server(registers, 'b')
  await a.persistence.save(['x'])
  await b.persistence.save(['y'])
  registers.deliverAll()
  t.match(await a.persistence.load(), { state: ['x'], problems: [failure], conflicts: [{ writer: 'b' }] })
  registers.deliverAll()
  t.same((await b.persistence.load()).state, ['x', 'y'])
})

t.test('when the host cannot save, the call fails and the cluster has nothing of it', async (t) => {
  const registers = new Registers()
  const local = new File()
  local.save = async () => {
    throw new Error('disk full')
  }
  const a = server(registers, 'a', union, local)
  await t.rejects(a.persistence.save(['x']), { message: 'disk full' })
  t.equal(registers.size('a'), 0)
})

t.test('large states travel whole, and leave nothing behind when they shrink', async (t) => {
  const registers = new Registers()
  const a = server(registers, 'a')
  const b = server(registers, 'b')
  const large = Array.from({ length: 40_000 }, (_, number) => `name ${number}`)
  await a.persistence.save(large)
  registers.deliverAll()
  t.same((await b.persistence.load()).state, large)
  for (const state of [['x'], ['y']]) await a.persistence.save(state)
  t.equal(
    registers.size('a'),
    9,
    'writers, four nodes of their index, description, mark, one part in each half',
  )
  const huge = 'x'.repeat(5 * 1024 * 1024)
  const { problems } = await a.persistence.save([huge])
  t.match(problems, [{ code: 'INVALID_ARGUMENT' }])
  t.same(a.local.saved?.state, [huge], 'the host has it all the same')
})

t.test('a thousand servers that come and go leave nothing behind, and lose nothing', async (t) => {
  const values = new Map<string, Uint8Array>()
  const provider: Pick<SyncProvider, 'getState' | 'setState'> = {
    getState: async (key) => values.get(key),
    setState: async (key, value) => void (value ? values.set(key, value) : values.delete(key)),
  }
  let state: Names = []
  let size = 0
  for (let number = 0; number < MAX_VERSION_ENTRIES + 50; number++) {
    const serverId = `s${number}`
    const options = { provider, serverId, key: 'names', local: new File(), codec, resolver: union }
    const persistence = new SyncAwarePersistence(options)
    const { state: found = [] } = await persistence.load()
    // Only the last few, so that the state itself does not grow.
    t.equal(found.at(-1), state.at(-1), `${serverId} gets what the one before has saved`)
    state = [...found, serverId].slice(-3)
    // The index of writers expires together with their copies.
    for (const key of values.keys()) if (key.startsWith('persistence-writers/')) values.delete(key)
    await persistence.save(state)
    // Nobody saves the earlier copies again.
    for (const key of values.keys())
      if (key.startsWith('persistence/names/') && key.split(/[/~]/)[2] !== serverId) values.delete(key)
    size = values.size
  }
  t.equal(size, 8)
  t.ok(values.get('persistence/names')!.length < 100, 'the list of servers is short')
})

const SERVERS = ['a', 'b', 'c'] as const
const step = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant('save' as const), at: fc.constantFrom(...SERVERS) }),
  },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant('restart' as const), at: fc.constantFrom(...SERVERS) }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant('deliver' as const),
      at: fc.constantFrom(...SERVERS),
      to: fc.constantFrom(...SERVERS),
      count: fc.integer({ min: 1, max: 6 }),
    }),
  },
)

t.test('whatever arrives when, every change survives, and all servers agree in the end', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 40 }), async (steps) => {
      const registers = new Registers()
      const hosts = Object.fromEntries(SERVERS.map((id) => [id, server(registers, id)]))
      const running = new Map(SERVERS.map((id) => [id, hosts[id]!.persistence]))
      const states = new Map<string, Names>(SERVERS.map((id) => [id, []]))
      const expected: string[] = []
      for (const [number, { kind, at, ...rest }] of steps.entries()) {
        if (kind === 'deliver') {
          const { to, count } = rest as { to: string; count: number }
          registers.deliver(at, to, count)
          continue
        }
        if (kind === 'restart') running.set(at, hosts[at]!.open())
        const persistence = running.get(at)!
        const name = `n${number}`
        if (kind === 'save') expected.push(name)
        const result =
          kind === 'save'
            ? await persistence.save([...states.get(at)!, name].sort())
            : await persistence.load()
        states.set(at, result.state ?? [])
      }
      for (let round = 0; round < 6; round++) {
        for (const id of SERVERS) {
          registers.deliverAll()
          states.set(id, (await running.get(id)!.load()).state ?? [])
        }
      }
      for (const id of SERVERS)
        if (JSON.stringify(states.get(id)) !== JSON.stringify(expected.sort()))
          throw new Error(`${id} has ${states.get(id)}, expected ${expected}`)
    }),
    { numRuns: 150 },
  )
})

t.test('two first saves at once are both found, by a server without a file too', async (t) => {
  const registers = new Registers()
  await Promise.all(['a', 'b'].map((name) => server(registers, name).persistence.save([name])))
  const third = server(registers, 'c').persistence
  registers.deliverAll()
  t.match(await third.load(), { state: ['a', 'b'], source: 'merged' })
})

/** Two servers that have both loaded `first`. */
async function sharing(first: Names, resolver = union) {
  const registers = new Registers()
  const [a, b] = [server(registers, 'a', resolver), server(registers, 'b', resolver)]
  await a.persistence.save(first)
  registers.deliverAll()
  for (const each of [a, b]) await each.persistence.load()
  return { a, b, registers }
}

t.test('files without a version are concurrent, also with an empty one', async (t) => {
  for (const version of [undefined, {}]) {
    const { registers } = await sharing(['x'])
    const late = server(registers, 'c')
    late.local.saved = { state: ['own'], version }
    registers.deliverAll()
    t.match(await late.persistence.load(), { state: ['own', 'x'], source: 'merged' })
    t.same(late.local.saved.state, ['own', 'x'])
  }
})

t.test('an unchanged save undoes no deletion, and fetches it', async (t) => {
  const { a, b, registers } = await sharing(['rude', 'x'])
  await b.persistence.save(['rude', 'x'])
  registers.deliverAll()
  t.same((await a.persistence.save(['x'])).state, ['x'])
  registers.deliverAll()
  t.match(await b.persistence.save(['rude', 'x']), { state: ['x'], source: 'cluster', problems: [] })
})

t.test('an unchanged save decides a conflict only if it says so', async (t) => {
  const { a, b, registers } = await sharing([], { ...union, requiresManualResolution: () => true })
  await b.persistence.save(['y'])
  registers.deliverAll()
  for (let save = 0; save < 2; save++) t.match((await a.persistence.save(['x'])).conflicts, [{ writer: 'b' }])
  t.same((await a.persistence.save(['x'], { resolvesConflicts: true })).conflicts, [])
  registers.deliverAll()
  t.match(await b.persistence.load(), { state: ['x'], conflicts: [] })
})

t.test('a save after the resolver has thrown does not erase the other side', async (t) => {
  let isBroken = true
  const resolve: typeof union.resolve = (...given) => {
    if (isBroken) throw new Error('cannot merge')
    return union.resolve(...given)
  }
  const { a, b, registers } = await sharing([], { resolve })
  await b.persistence.save(['y'])
  registers.deliverAll()
  await a.persistence.save(['x'])
  isBroken = false
  t.same((await a.persistence.save(['x', 'z'])).state, ['x', 'y', 'z'])
})

t.test(
  'overlapping saves keep every change and deletion of a game that continues from each result',
  async (t) => {
    const { a, b, registers } = await sharing([])
    await b.persistence.save(['other'])
    registers.deliverAll()
    let names: Names = []
    const save = async (next: Names) => {
      names = next
      names = (await a.persistence.save(next)).state!
    }
    const first = save(['brief', 'one'])
    const second = save(['one', 'two'])
    await first
    await Promise.all([second, save([...names, 'three'])])
    registers.deliverAll()
    for (const found of [names, (await b.persistence.load()).state])
      t.same(found, ['one', 'other', 'three', 'two'])
  },
)

t.test('a file that was not read is not written', async (t) => {
  const { a, registers } = await sharing(['x'])
  const file = { state: ['only here', 'x'], version: undefined }
  const failure = new Error('EBUSY')
  Object.assign(a.local, { saved: file, failure })
  const again = a.open()
  t.match(await again.load(), { state: ['x'], problems: [failure] })
  await t.rejects(again.save(['x', 'y']), failure)
  t.equal(a.local.saved, file)
  a.local.failure = undefined
  t.same((await again.save(['x', 'y'])).state, ['only here', 'x', 'y'])

  const hasty = server(registers, 'c')
  hasty.local.saved = { state: ['old'], version: undefined }
  t.same((await hasty.persistence.save(['new'])).state, ['new', 'old'], 'a save without a load reads it too')
  const fresh = server(registers, 'd')
  fresh.local.failure = Object.assign(new Error('no such file'), { code: 'ENOENT' })
  t.same((await fresh.persistence.save(['new'])).state, ['new'], 'a missing file has nothing to lose')
})

t.test('a server on a new or restored disk loses no save of its earlier runs', async (t) => {
  for (const disk of ['new', 'new, and knows no peer', 'restored']) {
    const { a, registers } = await sharing(['x'])
    const local = new File()
    if (disk === 'restored') local.saved = a.local.saved
    await a.persistence.save(['x', 'y'])
    registers.isSplit = disk !== 'new, and knows no peer'
    const provider = registers.provider('a on another disk')
    const again = new SyncAwarePersistence({
      provider,
      serverId: 'a',
      key: 'names',
      local,
      codec,
      resolver: union,
    })
    await again.save([...((await again.load()).state ?? []), 'z'])
    registers.deliverAll()
    t.same((await again.load()).state, ['x', 'y', 'z'], disk)
  }
})

t.test('a file that was edited by hand counts as a change', async (t) => {
  const { a, b, registers } = await sharing(['x'])
  a.local.saved = { ...a.local.saved!, state: ['edited'] }
  await a.open().load()
  registers.deliverAll()
  t.same((await b.persistence.load()).state, ['edited'])
})

t.test('a thousand restarts leave a bounded version and few copies, and no false conflict', async (t) => {
  const values = new Map<string, Uint8Array>()
  let isSplit = false
  const provider: Pick<SyncProvider, 'getState' | 'setState'> = {
    getState: async (key, options) =>
      options?.level === 'QUORUM' && isSplit ? Promise.reject(new Error('no quorum')) : values.get(key),
    setState: async (key, value) => void (value ? values.set(key, value) : values.delete(key)),
  }
  const files = { a: new File(), b: new File(), gone: new File() }
  const open = (serverId: keyof typeof files) =>
    new SyncAwarePersistence({
      provider,
      serverId,
      key: 'names',
      local: files[serverId],
      codec,
      resolver: union,
    })
  const copies = () => [...values.keys()].filter((key) => /^persistence\/names\/[^/]+$/.test(key)).length
  await open('gone').save(['first'])
  for (let run = 1; run <= 1_000; run++) {
    isSplit = run > 980 && run < 1_000
    const persistence = open('a')
    await persistence.load()
    await persistence.save([`run ${run}`])
    if (run % 200 === 0) t.same((await open('b').load()).state, [`run ${run}`])
    if (run === 999) t.equal(copies(), 11, 'runs without a quorum keep eight earlier spare copies')
  }
  t.equal(Object.keys(files.a.saved!.version!).length, MAX_RUNS)
  t.equal(copies(), 2)
})

t.test('a file that does not parse is replaced only if its server has saved before', async (t) => {
  const { a, b } = await sharing(['x'])
  for (const { local } of [a, b]) local.failure = new SyntaxError('Unexpected end of JSON input')
  t.same((await a.open().save(['y'])).state, ['x', 'y'])
  await t.rejects(b.open().save(['y']), SyntaxError)
})

t.test('a copy that the codec cannot read hides no earlier one', async (t) => {
  const { b, registers } = await sharing(['x'])
  await b.persistence.save(['later format'])
  const provider = registers.provider('c')
  registers.deliverAll()
  const decode = (bytes: Uint8Array) => codec.decode(bytes.subarray(0, 5))
  const options = { provider, serverId: 'c', key: 'names', local: new File(), resolver: union }
  const loaded = await new SyncAwarePersistence({ ...options, codec: { ...codec, decode } }).load()
  t.match(loaded, { state: ['x'], problems: [SyntaxError] })
})

t.test('a file that is read late stays if it can be neither merged nor published', async (t) => {
  const away = () => Promise.reject(new Error('not connected'))
  const local = Object.assign(new File(), { saved: { state: ['old'], version: undefined } })
  const resolver = { ...union, requiresManualResolution: () => true }
  const options = {
    provider: { getState: away, setState: away },
    serverId: 'a',
    key: 'names',
    local,
    codec,
    resolver,
  }
  await t.rejects(new SyncAwarePersistence(options).save(['new']), { message: 'not connected' })
  t.same(local.saved.state, ['old'])
})

t.test('a burst of saves beyond the limit loses no change', async (t) => {
  const { local, persistence } = server(new Registers(), 'a')
  let names: Names = []
  const add = async (_: unknown, number: number) => {
    names = [...names, String(number)]
    names = (await persistence.save(names)).state!
  }
  await Promise.allSettled(Array.from({ length: 100 }, add))
  t.same([names.length, local.saved?.state.length], [100, 100])
})

t.test('a file in which the host finds no state does not pass for an empty one', async (t) => {
  const { a, registers } = await sharing(['x'])
  const misread = { ...a.local.saved!, state: undefined as never }
  a.local.saved = misread
  const strict = { ...codec, encode: (names: Names) => codec.encode([...names]) }
  const options = {
    provider: registers.provider('a'),
    serverId: 'a',
    key: 'names',
    local: a.local,
    resolver: union,
  }
  const persistence = new SyncAwarePersistence({ ...options, codec: strict })
  t.match(await persistence.load(), {
    state: ['x'],
    source: 'cluster',
    problems: [{ code: 'SAVED_STATE_DAMAGED' }],
  })

  for (const unwrapped of [{ names: ['only here'] }, new Set(['only here'])]) {
    a.local.saved = unwrapped as never
    t.match(await persistence.load(), { problems: [{ message: /without the field state/ }] })
    await t.rejects(persistence.save(['y']), { code: 'INVALID_ARGUMENT' })
    t.equal(a.local.saved, unwrapped, 'a file in the former format is kept')
  }
})
