import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { serveAdmin } from '../../src/admin.js'
import { folderSaves, type ItemCounts, memorySaves, plainInventory } from '../../src/index.js'
import { silo } from '../cli/harness.js'
import { LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import { gemsOn, smallGame } from './backup-game.js'
import { inFolder } from './backup-places.js'

t.test('litter, dangling links and lost+found hinder neither a backup nor its restore', async (t) => {
  const mesh = new LoopbackMesh(t)
  const [live, copy] = [inFolder(mesh), inFolder(mesh, 'copy')]
  const { backup, create, dataDir, rehearse } = await smallGame(mesh, live.stores)
  for (const { flag } of [live, copy]) {
    mkdirSync(join(flag, 'lost+found'), { mode: 0 })
    writeFileSync(join(flag, '.DS_Store'), flag)
  }
  for (const folder of [live.flag, join(mesh.directory, 'a')]) symlinkSync('gone', join(folder, 'latest'))
  t.match(await create(['--saves', live.flag]), {
    exitCode: 0,
    stdout: /not checked: the link .*saves\/latest, which leads nowhere/,
    stderr: /a\/latest is a link that leads to no file/,
  })
  t.notOk(existsSync(join(backup, 'saves/lost+found')))

  for (const name of ['.DS_Store', 'Thumbs.db', 'notes.txt'])
    writeFileSync(join(backup, 'saves', name), 'later')
  t.match(await rehearse(['--saves', copy.flag]), {
    exitCode: 77,
    stderr: /these files were added: notes.txt\. Move/,
  })
  rmSync(join(backup, 'saves/notes.txt'))
  t.match(await rehearse(['--saves', copy.flag]), { exitCode: 0, stderr: /exactly as/ })
  t.equal(await gemsOn(await mesh.start('a', { dataDir, raft: RAFT }), copy.stores), 64)
})

t.test('several places are restored in their order, and wrong ones change nothing', async (t) => {
  const mesh = new LoopbackMesh(t)
  const [players, chunks] = [inFolder(mesh), inFolder(mesh, 'chunks')]
  const { backup, create, dataDir, rehearse } = await smallGame(mesh, players.stores)
  const flags = (...places: string[]) => places.flatMap((place) => ['--saves', place])
  t.match(await create(flags(players.flag, chunks.flag)), {
    exitCode: 1,
    stdout: /chunks, which holds no save/,
  })
  rmSync(backup, { recursive: true })
  writeFileSync(join(chunks.flag, 'chunk'), 'hopper')
  t.match(await create(flags(players.flag, chunks.flag, players.flag)), {
    exitCode: 64,
    stderr: /--saves names .* twice/,
  })
  t.match(JSON.parse((await create([...flags(players.flag, chunks.flag), '--json'])).stdout), {
    version: 2,
    saves: {
      consistent: true,
      places: [{ from: players.flag }, { from: chunks.flag, saves: [{ count: 1 }] }],
    },
  })

  const [first, second] = [join(mesh.directory, 'first'), join(mesh.directory, 'second')]
  for (const [places, stderr] of [
    [[first], /needs --saves 2 times, in this order: a folder for the saves from .*saves; a folder .*chunks/],
    [[first, 'postgres://127.0.0.1/game'], /in this order/],
    [[first, join(first, 'inner')], /overlaps/],
    [[first, join(backup, 'inner')], /inside the backup/],
    [[first, dataDir], /would hold the data directory/],
    [[first, join(players.flag, 'inner')], /where the live games keep their saves/],
  ] as const)
    t.match(await rehearse(flags(...places)), { exitCode: 64, stderr })
  for (const words of [[], ['--whole-mesh', '--keep', 'b'], ['--whole-mesh', '--server', 'a']])
    t.match(await silo(['backup', 'restore', backup, '-d', dataDir, ...words, ...flags(first, second)]), {
      exitCode: 64,
      stderr: /--saves goes with one backup/,
    })
  t.match(await rehearse(flags(first, join(mesh.directory, 'a'))), { exitCode: 77, stderr: /is not empty/ })
  t.same([first, dataDir].filter(existsSync), [])

  const interrupt = new AbortController()
  const onStderr = (text: string) => text.includes(`into ${second}`) && interrupt.abort()
  t.match(await rehearse(flags(first, second), { signal: interrupt.signal, onStderr }), {
    stderr: /interrupted/,
  })
  t.same(
    [first, second, dataDir].flatMap((folder) => readdirSync(folder)),
    [],
    'so the same command can be repeated',
  )
  const late = new AbortController()
  // The chunks have no identity, and the restore says so when it is done with the saves.
  const afterSaves = (text: string) => text.includes('had no identity') && setImmediate(() => late.abort())
  t.match(await rehearse(flags(first, second), { signal: late.signal, onStderr: afterSaves }), {
    stderr: /interrupted/,
  })
  t.match(await rehearse(flags(first, second)), { exitCode: 0 })
  t.equal(readFileSync(join(second, 'chunk'), 'utf8'), 'hopper')
  t.equal(await gemsOn(await mesh.start('a', { dataDir, raft: RAFT }), inFolder(mesh, 'first').stores), 64)
})

t.test('--saves restores no backup that has none, or those of a command', async (t) => {
  const mesh = new LoopbackMesh(t)
  const { backup, create, rehearse } = await smallGame(mesh, inFolder(mesh).stores)
  const target = ['--saves', join(mesh.directory, 'copy')]
  await create(['--saves-command', 'true'])
  t.match(await rehearse(target), { exitCode: 64, stderr: /command of your own/ })
  rmSync(backup, { recursive: true })
  await silo(['backup', 'create', backup, '-d', join(mesh.directory, 'a')])
  t.match(await rehearse(target), { exitCode: 64, stderr: /made without saves/ })
})

t.test('a backup needs every store that the mesh knows, and none that a restore has replaced', async (t) => {
  const mesh = new LoopbackMesh(t)
  const [players, worlds] = [inFolder(mesh), inFolder(mesh, 'worlds')]
  const { backup, create, dataDir, node, rehearse } = await smallGame(mesh, players.stores)
  const chunks = folderSaves(join(worlds.flag, 'nether'))
  const inMemory = memorySaves().of('end')
  // Without the context of its read, the store does not say what it is.
  const ownStore = {
    comparesAndSwaps: true,
    read: () => inMemory.read<ItemCounts>(),
    write: inMemory.write,
  } as const
  for (const [world, store] of [
    ['nether/0', chunks.of('0')],
    ['end', ownStore],
  ] as const)
    await (await node.saves.open({ world }, { ...store, ...plainInventory({}) })).close()
  const identityIn = (folder: string) => readFileSync(join(folder, 'silo-store'), 'utf8').trim()
  const ofChunks = identityIn(join(worlds.flag, 'nether'))
  const createAgain = (words: readonly string[]) => {
    rmSync(backup, { recursive: true })
    return create(words)
  }

  t.match(await create(['--saves', players.flag]), {
    exitCode: 1,
    stdout: new RegExp(`lack .*nether .worlds on a.. Add a --saves for it, or .* forget-store ${ofChunks}`),
  })
  t.match(await createAgain(['--saves-command', 'true']), {
    exitCode: 0,
    stdout: /not checked: whether the command has copied .*nether/,
  })
  t.match(await createAgain(['--saves', players.flag, '--saves', worlds.flag]), {
    exitCode: 0,
    stdout: /\nconsistent: .*\nnot checked: whether the backup holds a store of the game's own.*\n$/,
  })

  const [first, second] = [join(mesh.directory, 'first'), join(mesh.directory, 'second')]
  t.match(await rehearse(['--saves', first, '--saves', second]), { exitCode: 0 })
  t.not(identityIn(join(second, 'nether')), ofChunks)
  const restored = await mesh.start('a', { dataDir, raft: RAFT })
  await serveAdmin(restored)
  await restored.ready
  const backUp = (name: string, places: readonly string[]) =>
    silo([
      'backup',
      'create',
      `${backup}-${name}`,
      '-d',
      dataDir,
      ...places.flatMap((place) => ['--saves', place]),
    ])
  t.match(await backUp('former', [first, worlds.flag]), {
    exitCode: 1,
    stdout: /worlds, which holds a store that a restore has replaced/,
  })
  t.match(await backUp('restored', [first, second]), { exitCode: 0 })

  const onLiveSaves = { ...players.stores.of('ann'), ...plainInventory({}) }
  await t.rejects(restored.saves.open({ player: 'ann' }, onLiveSaves), {
    message: /those of the live game\.$/,
  })
  t.match(await silo(['saves', 'use-store', identityIn(players.flag), '--yes', '-d', dataDir]), {
    stderr: /this server is a rehearsal/,
  })
  const secretFile = join(dataDir, 'rehearsal.key')
  const further = await mesh.start('b', {
    secret: undefined as never,
    secretFile,
    peers: [restored.address!],
    raft: RAFT,
  })
  await further.ready
  await t.rejects(further.saves.open({ player: 'ann' }, onLiveSaves), {
    message: /those of the live game\.$/,
  })
})

t.test("a copy of the games' folder does not pass for it, but a link does", async (t) => {
  const mesh = new LoopbackMesh(t)
  const { flag, stores } = inFolder(mesh)
  const { backup, create } = await smallGame(mesh, stores)
  cpSync(flag, `${flag}-copy`, { recursive: true })
  t.match(await create(['--saves', `${flag}-copy`]), {
    exitCode: 1,
    stdout: /-copy, which holds only a copy of/,
  })
  rmSync(backup, { recursive: true })
  symlinkSync(flag, `${flag}-link`, 'junction')
  t.match(await create(['--saves', `${flag}-link`]), { exitCode: 0 })
})

t.test('a rehearsal stays out of a store that its backup does not name', async (t) => {
  const mesh = new LoopbackMesh(t)
  const [live, other] = [inFolder(mesh), inFolder(mesh, 'other')]
  const { create, rehearse } = await smallGame(mesh, live.stores)
  await create(['--saves', live.flag])
  const link = join(mesh.directory, 'link')
  symlinkSync(live.flag, link)
  writeFileSync(join(other.flag, 'silo-store'), '')
  // Without its identity, the live store is like one of 0.6.0.
  rmSync(join(live.flag, 'silo-store'))
  for (const store of [link, other.flag]) {
    t.match(await rehearse(['--saves', join(store, 'new/copy')]), {
      exitCode: 64,
      stderr: /inside the store of saves/,
    })
    t.notOk(existsSync(join(store, 'new')))
  }
})
