/** The game's own tables and files, as a release has left them, and beside a server of the latest one. */
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Anchor, MeshNode, RegistryDelegate, StateCodec } from '../../src/index.js'
import { until } from '../until.js'
import type { Build } from './releases.js'
import { anchorAt, LOOPBACK, listenAgain, PATIENT, Servers } from './servers.js'

const FOUNDER = { found: true, listen: LOOPBACK }
const LETTERS: StateCodec<string> = {
  encode: (letters) => Buffer.from(letters),
  decode: (bytes) => Buffer.from(bytes).toString(),
}

/** A table of anchors that outlives its servers. */
function anchorTable(hasRevision: boolean, stored: readonly Pick<Anchor, 'id' | 'storage'>[] = []) {
  const rows = new Map(stored.map(({ id, storage }) => [id, storage]))
  const unregistered: string[] = []
  let lastRevision = 0
  const delegate: RegistryDelegate<Anchor> = {
    ids: () => [...rows.keys()],
    ...(hasRevision && { revision: () => lastRevision }),
    register({ id, storage }, revision) {
      rows.set(id, storage)
      lastRevision = revision
    },
    unregister(id, revision) {
      unregistered.push(rows.get(id) ?? id)
      rows.delete(id)
      lastRevision = revision
    },
  }
  return { delegate, unregistered, storages: () => [...rows.values()].sort().join() }
}

/** The table misses one deletion that its node still learns of, and another while that node is down for the upgrade. */
export async function checkTable(
  t: Test,
  revision: 'with' | 'without',
  release: Build,
  today: Build,
): Promise<void> {
  const servers = new Servers(t)
  const table = anchorTable(revision === 'with')
  const oldLobby = await servers.start(release, 'lobby', FOUNDER)
  const [peers, listen] = [[oldLobby.address], listenAgain(oldLobby)]
  const oldMine = await servers.start(release, 'mine', { peers })
  await oldMine.ready
  const registry = new release.library.SyncAwareAnchorRegistry(oldMine, table.delegate)
  await anchorAt(oldMine, 'kept', 0)
  const [early, late, changed] = [
    await anchorAt(oldMine, 'early', 1),
    await anchorAt(oldLobby, 'late', 2),
    await anchorAt(oldLobby, 'before', 3),
  ]
  await until(table.storages, { is: 'before,early,kept,late' })
  await registry.close()
  await oldMine.anchors.delete(early.id, PATIENT)
  await oldMine.stop()
  await oldLobby.anchors.delete(late.id, PATIENT)
  await oldLobby.anchors.update(changed.id, { storage: 'after' }, PATIENT)
  await anchorAt(oldLobby, 'new', 4)
  await servers.stop()

  await servers.start(today, 'lobby', { found: true, listen })
  const mine = await servers.start(today, 'mine', { peers })
  await new today.library.SyncAwareAnchorRegistry(mine, table.delegate).caughtUp()
  await until(table.storages, { is: 'after,kept,new' })
  t.same(table.unregistered.sort(), ['early', 'late'], 'only the deleted anchors were ever unregistered')
}

/** The game comes back with an old file, which has a row that the release has deleted and another that it has never seen. */
export async function checkAdoptedTable(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const [kept, deleted, stray] = ['kept', 'deleted', 'stray'].map((storage, x) => ({
    id: `00000000-0000-4000-8000-00000000000${x}`,
    storage,
    world: 'overworld',
    position: { x, y: 64, z: 0 },
  }))
  const open = async (build: Build, rows: NonNullable<typeof kept>[]) => {
    const node = await servers.start(build, 'lobby', FOUNDER)
    const table = anchorTable(false, rows)
    const unshared: object[] = []
    const registry = new build.library.SyncAwareAnchorRegistry(node, table.delegate, {
      adopt: { table: 'lobby', rows: () => rows },
      onKept: ({ id, reason }) => void unshared.push({ id, reason }),
    })
    await registry.caughtUp()
    const { entries } = await node.anchors.list({ linearizable: true, ...PATIENT })
    return { registry, table, unshared, inMesh: entries.map(({ storage }) => storage).sort() }
  }
  const old = await open(release, [kept!, deleted!])
  t.same(old.inMesh, ['deleted', 'kept'])
  await old.registry.unregister(deleted!.id, PATIENT)
  await old.registry.close()
  await servers.stop()

  const { inMesh, table, unshared } = await open(today, [kept!, deleted!, stray!])
  t.same(inMesh, ['kept'], 'the table is not adopted a second time')
  t.same(table.unregistered, ['deleted'])
  t.same(unshared, [{ id: stray!.id, reason: 'unknown' }])
}

/** The game's rows have fields of their own, with the names of those that the mesh adds. */
export async function checkOwnFields(t: Test, release: Build, today: Build): Promise<void> {
  const rows = [{ version: 1 }, { createdBy: 'steve' }].map((own, x) => ({
    id: `00000000-0000-4000-8000-00000000000${x}`,
    storage: `vault-${x}`,
    world: 'overworld',
    position: { x, y: 64, z: 0 },
    ...own,
  }))
  for (const build of [release, today]) {
    const node = await new Servers(t).start(build, 'lobby', FOUNDER)
    const adopt = { table: 'lobby', rows: () => rows }
    await new build.library.SyncAwareAnchorRegistry(node, anchorTable(false, rows).delegate, {
      adopt,
    }).caughtUp()
    const shared = async () => (await node.anchors.list()).entries.map(({ storage }) => storage).sort()
    t.same(await until(shared, { is: ['vault-0', 'vault-1'] }), ['vault-0', 'vault-1'], build.name)
  }
}

/** The release marks a copy that has never been current, in a third field of record 68. Both builds open that journal in turn. */
export async function checkMarkedJournal(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const node = await servers.start(release, 'lobby', FOUNDER)
  await anchorAt(node, 'first', 0)
  await servers.stop()
  const files = readdirSync(servers.directory, { recursive: true, withFileTypes: true }).filter((each) =>
    each.isFile(),
  )
  const bytes = files.map(({ name, parentPath }) => readFileSync(join(parentPath, name), 'hex')).join()
  t.ok(/83184483(..){3,80}?f5/.test(bytes), 'the journal has a marked record')

  const storages = ['first']
  for (const build of [today, release]) {
    const again = await servers.start(build, 'lobby', FOUNDER)
    storages.push((await anchorAt(again, `of-${storages.length}`, storages.length)).storage)
    const table = anchorTable(false)
    await new build.library.SyncAwareAnchorRegistry(again, table.delegate).caughtUp()
    t.equal(table.storages(), storages.join(), build.name)
    await servers.stop()
  }
}

async function mixedMesh(t: Test, release: Build, today: Build) {
  const servers = new Servers(t)
  const old = await servers.start(release, 'lobby', FOUNDER)
  const current = await servers.start(today, 'mine', { peers: [old.address] })
  await Promise.all([old.ready, current.ready])
  return { servers, old, current }
}

export async function checkMixedTables(t: Test, release: Build, today: Build): Promise<void> {
  const { current, old } = await mixedMesh(t, release, today)
  const [oldTable, table] = [anchorTable(true), anchorTable(true)]
  const oldRegistry = new release.library.SyncAwareAnchorRegistry(old, oldTable.delegate)
  const registry = new today.library.SyncAwareAnchorRegistry(current, table.delegate)
  const [ofOld, ofToday] = [await anchorAt(old, 'old', 0), await anchorAt(current, 'today', 1)]
  for (const { storages } of [oldTable, table]) await until(storages, { is: 'old,today' })
  await registry.unregister(ofOld.id, PATIENT)
  await oldRegistry.unregister(ofToday.id, PATIENT)
  for (const { storages, unregistered } of [oldTable, table]) {
    await until(storages, { is: '' })
    t.same(unregistered, ['old', 'today'])
  }
}

/** The state is a set of letters. Its resolver takes the union, so a false conflict would bring a removed letter back. */
function lettersOn({ library }: Build, node: MeshNode, { directory }: Servers) {
  const { clusterId, serverId } = node.identity
  const codec = LETTERS
  const key = 'letters'
  return new library.SyncAwarePersistence({
    ...PATIENT,
    provider: node.provider,
    serverId,
    key,
    codec,
    local: library.stateFile({ directory: join(directory, 'files', serverId), key, clusterId, codec }),
    resolver: { resolve: (local, remote) => [...new Set(local + remote)].sort().join('') },
  })
}

/** A file that another server's save has outdated is the only problem that these loads may have. */
async function expectLoad(
  t: Test,
  letters: ReturnType<typeof lettersOn>,
  expected: string,
  message = expected,
) {
  const { conflicts, problems, state } = await letters.load()
  const others = problems.filter((problem) => (problem as { code?: string }).code !== 'SAVED_STATE_OUTDATED')
  t.same({ state, conflicts, others }, { state: expected, conflicts: [], others: [] }, message)
}

export async function checkStateFile(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const start = async (build: Build, serverId: string, options: object) => {
    const node = await servers.start(build, serverId, options)
    await node.ready
    return { node, letters: lettersOn(build, node, servers) }
  }
  const oldLobby = await start(release, 'lobby', FOUNDER)
  const [peers, listen] = [[oldLobby.node.address], listenAgain(oldLobby.node)]
  const oldMine = await start(release, 'mine', { peers })
  await oldLobby.letters.load()
  await oldLobby.letters.save('abc')
  await oldLobby.node.flush('STRONG')
  await oldMine.letters.load()
  await oldLobby.letters.save('ab')
  await oldLobby.node.flush('STRONG')
  await servers.stop()

  const [lobby, mine] = await Promise.all([
    start(today, 'lobby', { found: true, listen }),
    start(today, 'mine', { peers }),
  ])
  await expectLoad(t, mine.letters, 'ab', 'an outdated file')
  await expectLoad(t, lobby.letters, 'ab', 'a current file')
  await lobby.letters.save('ad')
  await lobby.node.flush('STRONG')
  await expectLoad(t, mine.letters, 'ad', "today's version follows that of the release")
  rmSync(join(servers.directory, 'files/lobby'), { recursive: true })
  await expectLoad(t, lettersOn(today, lobby.node, servers), 'ad', 'a lost file')
}

export async function checkMixedState(t: Test, release: Build, today: Build): Promise<void> {
  const { current, old, servers } = await mixedMesh(t, release, today)
  const oldLetters = lettersOn(release, old, servers)
  let letters = lettersOn(today, current, servers)
  const expect = async (state: string) => {
    for (const each of [oldLetters, letters]) {
      await Promise.all([old.flush('STRONG'), current.flush('STRONG')])
      await expectLoad(t, each, state)
    }
  }
  await Promise.all([oldLetters.load(), letters.load()])
  await oldLetters.save('ab')
  await expect('ab')
  await letters.save('bc')
  await expect('bc')
  await Promise.all([oldLetters.save('bcd'), letters.save('bce')])
  await expect('bcde')
  // The game restarts, and each side then removes a letter.
  letters = lettersOn(today, current, servers)
  await expect('bcde')
  await letters.save('cde')
  await expect('cde')
  await oldLetters.save('de')
  await expect('de')
}
