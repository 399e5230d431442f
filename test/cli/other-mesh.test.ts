/** The commands and `startServer` refuse the data directory of another mesh. */
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { ItemCounts } from '../../src/index.js'
import { startServer } from '../../src/server.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { json, silo, temporaryDirectory } from './harness.js'
import { RunningHere } from './running-here.js'
import { servedAlone } from './served.js'

const REFUSAL = /holds the data of the mesh live, and would carry its items into/

const filesIn = (directory: string) =>
  readdirSync(directory).map((name) => [name, readFileSync(join(directory, name), 'hex')])

/** The directory of an embedded server of the mesh `live`, with 5 diamonds. */
async function ofLive(t: Test) {
  const mesh = new LoopbackMesh(t)
  const dataDir = join(mesh.directory, "the owner's data")
  const start = (clusterId: string) => mesh.start('mine', { clusterId, dataDir, found: true })
  const node = await start('live')
  await node.storage('guild').deposit('diamond', 5).durable
  await node.stop()
  return { dataDir, start, file: join(dataDir, 'cluster-id'), saves: join(mesh.directory, 'saves') }
}

t.test('the command in the refusal changes the name', async (t) => {
  const { start } = await ofLive(t)
  const { message } = await start('renamed').then(
    () => new Error('it has started'),
    (error: Error) => error,
  )
  t.match(message, REFUSAL)
  execFileSync('sh', ['-c', /`(.*)`/.exec(message)![1]!])
  await t.rejects(start('live'), /holds the data of the mesh renamed/)
  t.equal((await start('renamed')).storage('guild').quantity('diamond'), 5n)
})

t.test('the name is read as the shells of Windows write it, and a damaged one is refused', async (t) => {
  const { file, start } = await ofLive(t)
  for (const bytes of ['live \r\n', '\ufefflive', Buffer.from('\ufefflive\r\n', 'utf16le')]) {
    writeFileSync(file, bytes)
    await (await start('live')).stop()
    await t.rejects(start('staging'), REFUSAL)
  }
  for (const text of ['', 'live\nstaging\n']) {
    writeFileSync(file, text)
    await t.rejects(start('live'), { code: 'CONFIG_INVALID', message: /must hold the name.*`echo live > / })
  }
})

t.test('init, join and startServer leave the directory as it is', async (t) => {
  const { dataDir, saves } = await ofLive(t)
  const before = filesIn(dataDir)
  const { token } = await (await servedAlone(t)).json(['invite'])
  for (const words of [
    ['init', '--cluster', 'staging'],
    ['join', token],
  ])
    t.match(await silo([...words, '--server', 'mine', '-d', dataDir]), { exitCode: 78, stderr: REFUSAL })
  const player = { create: (): ItemCounts => ({}), inventory: (bag: ItemCounts) => bag }
  const variables = { SILO_MESH_CLUSTER_ID: 'staging', SILO_MESH_SERVER_ID: 'mine' }
  const secret = new Uint8Array(32).fill(2)
  await t.rejects(startServer({ player, dataDir, saves, secret, variables, logger: false }), REFUSAL)
  t.strictSame(filesIn(dataDir), before)
})

t.test('up refuses the name of a variable, also after a restore', async (t) => {
  const directory = await temporaryDirectory(t)
  const [home, backup, restored] = ['home', 'backup', 'restored'].map((name) => join(directory, name)) as [
    string,
    string,
    string,
  ]
  await json(['init', '--cluster', 'live', '--server', 'mine', '--listen', '127.0.0.1:0', '-d', home])
  const running = new RunningHere(t, ['up', '--json', '-d', home])
  await running.next()
  await running.interrupt()
  await json(['backup', 'create', backup, '-d', home])
  await json(['backup', 'restore', backup, '--whole-mesh', '--yes', '-d', restored])
  const variables = { SILO_MESH_CLUSTER_ID: 'staging' }
  for (const dataDir of [home, restored])
    t.match(await silo(['up', '-d', dataDir], { variables }), { exitCode: 78, stderr: REFUSAL })
})

t.test('raft recover, which does not know the name, keeps it', async (t) => {
  const { dataDir, file } = await ofLive(t)
  await json(['raft', 'recover', '--accept-data-loss', '-d', dataDir])
  t.equal(readFileSync(file, 'utf8'), 'live\n')
})
