import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import t from 'tap'
import { folderDump } from '../../src/backup/saves/folder-dump.js'
import { FileNotFoundError } from '../../src/base/model/errors.js'
import type { Disk, Environment } from '../../src/base/ports/environment.js'
import { SeededRandom } from '../../src/base/util/seeded-random.js'
import { folderSaves, memorySaves } from '../../src/index.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { FolderCuts } from '../../src/save-stores/cuts/folder-cuts.js'
import { FileSlot } from '../../src/save-stores/file-slot.js'
import { directoryNameOf } from '../../src/save-stores/folder-saves.js'
import { checkCuts, marksOf, withOldSaves } from './cuts.js'

const { signal } = new AbortController()

t.test('memory', (t) => checkCuts(t, memorySaves(), memorySaves()))

t.test('folders side by side, in which nothing of a cut remains', async (t) => {
  const root = t.testdir()
  await checkCuts(t, folderSaves(join(root, 'chunks')), folderSaves(join(root, 'players')))
  const paths = readdirSync(root, { recursive: true, encoding: 'utf8' })
  t.same(
    paths.filter((path) => /\.(cut1|attempt|open|committed)$/.test(path)),
    [],
  )
})

t.test(
  'readers and backups complete what a dead writer of version 1 has committed, and never guess',
  async (t) => {
    const root = t.testdir()
    const players = folderSaves(join(root, 'players'))
    const [ann, bob, cy] = await withOldSaves(['ann', 'bob', 'cy'].map((id) => players.of(id)))
    const tickets = join(root, 'chunks/silo-mesh-cuts')
    mkdirSync(tickets, { recursive: true })
    for (const [id, outcome] of [
      ['ann', 'committed'],
      ['bob', 'committed'],
      ['cy', 'open'],
    ] as const) {
      const cut = id[0]!.repeat(24)
      writeFileSync(join(tickets, `${cut}.${outcome}`), JSON.stringify([`players/${directoryNameOf(id)}`]))
      writeFileSync(
        join(root, 'players', directoryNameOf(id), `${cut}.chunks.cut1`),
        '{"mark":"new","state":1}\n',
      )
    }
    t.same(await marksOf([ann!, cy!]), ['new', 'old'])
    const directory = join(root, 'elsewhere/copy')
    await folderDump(join(root, 'players'), {
      context: { environment: createRealEnvironment() },
      directory,
      signal,
    } as never).fix()
    t.same(await marksOf(['ann', 'bob', 'cy'].map((id) => folderSaves(directory).of(id))), [
      'new',
      'new',
      'old',
    ])
    t.equal(readdirSync(tickets).length, 3, 'a reader cancels nothing')
    rmSync(tickets, { recursive: true })
    await t.rejects(cy!.read(), { code: 'SAVE_CALLBACK_FAILED', message: /side by side/ })
    t.same(await marksOf([bob!]), ['new'])
  },
)

t.test('a cut is repeated if a sweep removes its ticket while that is being opened', async (t) => {
  const root = t.testdir()
  const ids = ['ann', 'bob']
  const saves = await withOldSaves(ids.map((id) => folderSaves(join(root, 'players')).of(id)))
  const real = createRealEnvironment()
  let opened = 0
  const disk = Object.assign(Object.create(real.disk) as Disk, {
    openAppend: (path: string) =>
      opened++ === 0 ? Promise.reject(new FileNotFoundError(path)) : real.disk.openAppend(path),
  })
  const swaps = ids.map((id) => ({
    address: new FileSlot(real, join(root, 'players', directoryNameOf(id))),
    expected: 'old',
    mark: 'new',
    json: '1',
  }))
  t.ok(await new FolderCuts({ ...real, disk }, root).swapAll(swaps, signal))
  t.same(await marksOf(saves), ['new', 'new'])
})

type Listing = ReadonlyMap<string, { bytes: Uint8Array }>
const SAVES = [join('/saves', 'chunks', 'a'), join('/saves', 'players', 'b')]
const TICKETS = join('/saves', 'chunks', 'silo-mesh-cuts')

/** Keeps each directory's listings since its last sync. After a power cut it has any of them, whatever the others have. */
class ForgetfulDisk {
  constructor(
    readonly versions: Map<string, Listing[]>,
    private readonly turn: () => Promise<void> = async () => {},
  ) {}

  /** Every state in which a power cut could leave it. */
  afterPowerCut(): ForgetfulDisk[] {
    let states: [string, Listing[]][][] = [[]]
    for (const [path, listings] of this.versions)
      states = states.flatMap((state) =>
        listings.map((listing): typeof state => [...state, [path, [listing]]]),
      )
    return states.map((state) => new ForgetfulDisk(new Map(state)))
  }

  environment(random: SeededRandom, skipsSync = (_path: string) => false): Environment {
    const listing = (path: string) => this.versions.get(path)!.at(-1)!
    const find = (path: string) => {
      const file = listing(dirname(path)).get(basename(path))
      if (!file) throw new FileNotFoundError(path)
      return file
    }
    const replace = (path: string, ...added: [string, { bytes: Uint8Array }][]) => {
      const others = [...listing(dirname(path))].filter(([name]) => name !== basename(path))
      this.versions.get(dirname(path))!.push(new Map([...others, ...added]))
    }
    const close = async () => {}
    const calls = {
      makeDirectory() {},
      list: (path: string) => [...listing(path).keys()],
      rename: (from: string, to: string) => replace(from, [basename(to), find(from)]),
      remove: (path: string) => find(path) && replace(path),
      syncDirectory: (path: string) =>
        this.versions.has(path) && !skipsSync(path) && this.versions.set(path, [listing(path)]),
      openAppend(path: string) {
        const file = { bytes: new Uint8Array() }
        replace(path, [basename(path), file])
        return { close, append: async ([bytes]: Uint8Array[]) => Object.assign(file, { bytes }) }
      },
      openRead(path: string) {
        if (path === dirname(TICKETS)) return { close }
        const { bytes } = find(path)
        return { close, size: bytes.length, read: async () => bytes }
      },
    }
    const inTurns = Object.entries(calls).map(([name, call]) => [
      name,
      (from: string, to: string) => this.turn().then(() => call(from, to)),
    ])
    const after = (_ms: number, task: () => void) => ({ cancel() {}, done: this.turn().then(task) })
    return {
      disk: Object.fromEntries(inTurns) as Disk,
      random,
      scheduler: { after },
      keepProcessAlive: () => close,
    } as never
  }
}

/** Interleaves two copies of a cut with a login, and looks at every outcome of a power cut after each step. Returns the first wrong one. */
async function explore(seed: number, skipsSync?: (path: string) => boolean) {
  const random = new SeededRandom(seed)
  const old = new Map([['save.json', { bytes: Buffer.from('{"mark":"old","state":"old"}') }]])
  const versions = new Map<string, Listing[]>([
    [TICKETS, [new Map()]],
    ...SAVES.map((path): [string, Listing[]] => [path, [old]]),
  ])
  const waiting: (() => void)[][] = [[], [], []]
  const [first, second, ofLogin] = waiting.map((queue) =>
    new ForgetfulDisk(versions, () => new Promise((resolve) => queue.push(resolve))).environment(
      random,
      skipsSync,
    ),
  )
  /** The state that a caller has been promised. */
  const promised = new Set<unknown>()
  const cut = async (environment: Environment) => {
    const swaps = SAVES.map((path) => ({
      address: new FileSlot(environment, path),
      expected: 'old',
      mark: 'new',
      json: '"new"',
    }))
    if (await new FolderCuts(environment, join('/saves')).swapAll(swaps, signal)) promised.add('new')
  }
  const logIn = async (slot: FileSlot) => {
    const { mark, state } = (await slot.read())!
    if (state === 'new') promised.add(state)
    if (await slot.swap(mark, { mark: 'login', json: JSON.stringify(state) }, signal)) promised.add(state)
  }
  const running = Promise.all([cut(first!), cut(second!), logIn(new FileSlot(ofLogin!, random.pick(SAVES)))])
  let seen = ''
  for (let queue = waiting[0]!; waiting.flat().length > 0; ) {
    if (queue.length === 0 || random.chance(0.07))
      queue = random.pick(waiting.filter(({ length }) => length > 0))
    queue.splice(random.integer(0, queue.length - 1), 1)[0]!()
    await new Promise(setImmediate)
    const shape = String([promised.size, ...[...versions.values()].map(({ length }) => length)])
    if (shape === seen) continue
    seen = shape
    for (const disk of new ForgetfulDisk(versions).afterPowerCut()) {
      const environment = disk.environment(random)
      const states = await Promise.all(
        SAVES.map(async (path) => (await new FileSlot(environment, path).read())!.state),
      )
      if (new Set([...states, ...promised]).size > 1) return { seed, states, promised }
    }
  }
  await running
  return promised.size === 1 && versions.get(TICKETS)!.at(-1)!.size === 0 ? undefined : { seed, promised }
}

async function firstWrong(skipsSync?: (path: string) => boolean) {
  for (let seed = 1; seed <= 100; seed++) {
    const wrong = await explore(seed, skipsSync)
    if (wrong) return wrong
  }
  return undefined
}

t.test('a power cut at any step leaves both saves or neither, and breaks no promise', async (t) => {
  t.equal(await firstWrong(), undefined)
  for (const directory of [TICKETS, ...SAVES])
    t.ok(await firstWrong((path) => path === directory), `the check notices if ${directory} is not synced`)
})
