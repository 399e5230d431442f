import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { OFF_MARKER } from '../../src/durable/ledger/off-marker.js'
import { coreOf } from '../../src/node/internals.js'
import { eachEarlier } from '../../src/saves/writing/save-archive.js'
import { startServer } from '../../src/server.js'
import { silo, temporaryDirectory } from '../cli/harness.js'
import { warningsOf } from '../saves/carrier.js'
import { until } from '../until.js'

async function start(t: Test, folder: string, variables = {}) {
  const { logger, warnings } = warningsOf()
  const server = await startServer({
    player: { create: () => ({ visits: 0, bag: { gold: 64 } }), inventory: (hero) => hero.bag },
    serverId: 'home',
    itemNamespace: 'game',
    dataDir: join(folder, 'node'),
    saves: join(folder, 'saves'),
    stopOnSignal: false,
    logger,
    variables,
  })
  t.teardown(() => server.stop())
  return { server, warnings }
}

t.test('a copied project works again after the commands of its log, as they are printed', async (t) => {
  const root = await temporaryDirectory(t)
  const [original, copy] = [join(root, 'one'), join(root, 'two')]
  const first = await start(t, original)
  ;(await first.server.logIn('ann')).session.storage('vault').insert('gold', 24)
  await first.server.stop()
  cpSync(original, copy, { recursive: true })
  const early = await silo(['raft', 'recover', '--accept-data-loss', '-d', join(copy, 'node')])
  t.match(early.stderr, 'was moved, copied or restored', 'only the game knows whether it is the only copy')

  await t.rejects(start(t, copy), { code: 'CONFIG_INVALID', message: /`moved` if.*`copy` if/ })
  writeFileSync(join(copy, 'node/copy'), '')
  const { server, warnings } = await start(t, copy)
  const advised = (command: string) =>
    until(() => new RegExp(`\`silo-mesh (${command}.*?)\``).exec(warnings.join())?.[1]?.split(' '))
  const [reclaim, recover] = [await advised('reclaim'), await advised('raft recover')]
  t.match((await silo(['doctor', '-d', join(copy, 'node')])).stdout, `\`silo-mesh ${reclaim.join(' ')}\``)
  t.match(await silo(reclaim), { exitCode: 0 })
  t.match(await silo(recover), { stderr: /DIRECTORY_IN_USE/ })
  await server.stop()
  t.match(await silo(recover), { exitCode: 0, stdout: /home is the only voter.*start the game/s })
  t.notOk(readdirSync(join(copy, 'node')).includes(OFF_MARKER), 'the ledger gets no gap')

  const { server: again } = await start(t, copy)
  await again.node.storages.create({ id: 'shop' }, { timeoutMs: 60_000 })
  // The claim is background work, for which the server may not have had a turn since `reclaim`.
  await until(() => again.node.storage('vault').takeable('gold') === 24n)
  t.equal((await (await again.logIn('ann')).session.storage('vault').take('gold', 64)).amount, 24n)
  await again.stop()
})

t.test('a mistyped option gets the one that was meant, and leaves no files', async (t) => {
  const dataDir = await temporaryDirectory(t)
  const player = { create: () => ({}), inventory: (bag: Record<string, number>) => bag }
  const startWith = (name: string) => startServer({ player, dataDir, variables: {}, [name]: true })
  await t.rejects(startWith('save'), { name: 'ConfigError', message: /^save: .*did you mean saves\?/ })
  await t.rejects(startWith('serverID'), /did you mean serverId\?/)
  await t.rejects(startWith('xyzzy'), /^xyzzy: /)
  t.strictSame(readdirSync(dataDir), [])
})

t.test('a variable that names an option is read, or causes a warning', async (t) => {
  const idle = [
    'PRELOAD_HALF',
    'DEFAULTS',
    'MAX_UNSAVED_MS',
    'LEDGER_MAX_BYTES',
    'RAFT_ELECTION_MS',
    'EPHEMERAL',
    'SAVE',
  ]
  const variables = Object.fromEntries([...idle, 'SERVICE_HOST'].map((name) => [`SILO_MESH_${name}`, '1']))
  const { server, warnings } = await start(t, await temporaryDirectory(t), {
    ...variables,
    SILO_MESH_BEATS: 'false',
  })
  const { beats, preloadOnTake } = coreOf(server.node).config
  t.same([beats, preloadOnTake], [false, true])
  t.same(warnings.join().match(/(?<=variable SILO_MESH_)\w+/g), idle)
  await server.stop()
})

t.test('an earlier save is read only when its turn comes', async (t) => {
  const root = await temporaryDirectory(t)
  const { server } = await start(t, root)
  for (const visits of [1, 2]) {
    const { session, state } = await server.logIn('ann')
    state.visits = visits
    await session.close()
    await until(async () => (await server.players.earlier('ann')).length, { is: visits })
  }
  const copies = eachEarlier(server.players, 'ann')
  t.match((await copies.next()).value, { state: { state: { visits: 2 } } })
  const shelf = join(root, 'saves/players/earlier')
  for (const name of readdirSync(shelf)) rmSync(join(shelf, name), { recursive: true })
  t.ok((await copies.next()).done)
  await server.stop()
})
