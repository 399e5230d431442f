import { readdir, readFile, rm, truncate, writeFile } from 'node:fs/promises'
import t from 'tap'
import { encodeMessage } from '../../src/base/codec/encode.js'
import { silentLogger } from '../../src/base/model/logger.js'
import type { MeshNodeOptions } from '../../src/node/config/config.js'
import { coreOf } from '../../src/node/internals.js'
import { MeshNode } from '../../src/node/mesh-node.js'
import { historyMesh } from './history-mesh.js'

async function run(options: MeshNodeOptions): Promise<string[]> {
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (_: object, message: string) => warnings.push(message) }
  const node = await MeshNode.start({ ...options, logger })
  await node.storage('vault').deposit('minecraft:dirt', 1).durable
  await node.stop()
  return warnings
}

t.test('a journal without content, and one without its file, say what they are', async (t) => {
  const dataDir = t.testdir()
  const options = { clusterId: 'c', serverId: 's', secret: new Uint8Array(32), dataDir }
  const isEmpty = (message: string) => /the journal is empty/.test(message)
  t.notOk((await run(options)).some(isEmpty), 'a new directory is no loss')
  t.notOk((await run(options)).some(isEmpty))
  const segments = (await readdir(dataDir)).filter((name) => name.startsWith('journal-'))
  t.equal(segments.length, 1)
  await truncate(`${dataDir}/${segments[0]}`, 0)
  t.ok((await run(options)).some(isEmpty))
  await rm(`${dataDir}/${segments[0]}`)
  // A later segment alone: what a copy of a running server can look like.
  await writeFile(`${dataDir}/${segments[0]!.replace(/1(?=\D*$)/, '2')}`, '')
  await t.rejects(run(options), {
    code: 'JOURNAL_DAMAGED',
    message: /is missing: a running server replaces old files/,
  })
})

t.test('a journal with a record of a newer version is refused, and left as it is', async (t) => {
  const dataDir = t.testdir()
  const options = { clusterId: 'c', serverId: 's', secret: new Uint8Array(32), dataDir }
  const node = await MeshNode.start(options)
  coreOf(node).durableState.append([encodeMessage([250])])
  await node.stop()
  const journal = () => readFile(`${dataDir}/journal-0000000000000001.log`)
  const before = await journal()
  await t.rejects(MeshNode.start(options), {
    code: 'JOURNAL_FORMAT_UNKNOWN',
    file: dataDir,
    message: /record of type 250, .* start the newer silo-mesh/,
  })
  t.ok(before.equals(await journal()))
})

t.test('a start names a journal or a key that somebody has deleted', async (t) => {
  const dataDir = t.testdir()
  const options = { clusterId: 'c', serverId: 's', secret: new Uint8Array(32), dataDir, ledger: {} }
  t.same([...(await run(options)), ...(await run(options))], [])
  await rm(`${dataDir}/server.key`)
  t.match(await run(options), [/server\.key was missing/])
  for (const name of await readdir(dataDir)) if (name.endsWith('.log')) await rm(`${dataDir}/${name}`)
  t.match(await run(options), [/a ledger but no journal/])
})

t.test('a server that begins anew after its departure misses no journal', async (t) => {
  const { mesh, retired, warnings, zone } = await historyMesh(t)
  await mesh.passUntil((await zone()).stop({ depart: true }))
  await retired()
  await zone()
  t.notMatch(warnings.join('\n'), /no journal/)
})
