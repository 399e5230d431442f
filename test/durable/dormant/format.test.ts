import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32 } from 'node:zlib'
import t from 'tap'
import { PACK_FORMAT_VERSION } from '../../../src/durable/dormant/pack-file.js'
import { MeshNode } from '../../../src/index.js'
import { copyOfFixture, stacked } from './fixtures.js'
import { awakeStorages, BOOK, contents, stocked, vault } from './vaults.js'

const start = (dataDir: string) =>
  MeshNode.start({ clusterId: 'test', serverId: 'a', secret: new Uint8Array(32), dataDir, onlyCopy: true })

t.test('a directory with a pack of version 1 opens whole', async (t) => {
  const node = await start(copyOfFixture(t))
  try {
    t.same(awakeStorages(node), [])
    t.same(contents(node), stocked(30))
    t.equal(node.item([...node.storage(vault(0)).items()][2]!.item).text, node.item(BOOK).text)
  } finally {
    await node.stop()
  }
})

t.test('a stack of version 2 opens whole', async (t) => {
  const node = await start(copyOfFixture(t, 2))
  try {
    t.same(awakeStorages(node), [])
    t.same(contents(node), stacked())
  } finally {
    await node.stop()
  }
})

t.test('a stopped node can still be read', async (t) => {
  const node = await start(copyOfFixture(t))
  await node.stop()
  t.same(contents(node), stocked(30))
})

t.test('a pack of a later version is refused as such', async (t) => {
  const dataDir = copyOfFixture(t)
  const path = join(dataDir, readdirSync(dataDir).find((name) => name.endsWith('.pack'))!)
  const bytes = readFileSync(path)
  bytes.writeUInt32LE(PACK_FORMAT_VERSION + 1, 8)
  bytes.writeUInt32LE(crc32(bytes.subarray(0, 12)), 12)
  writeFileSync(path, bytes)
  await t.rejects(start(dataDir), { code: 'JOURNAL_FORMAT_UNKNOWN', version: PACK_FORMAT_VERSION + 1 })
})
