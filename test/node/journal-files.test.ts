import { readdir, rm, truncate, writeFile } from 'node:fs/promises'
import t from 'tap'
import { silentLogger } from '../../src/base/model/logger.js'
import type { MeshNodeOptions } from '../../src/node/config/config.js'
import { MeshNode } from '../../src/node/mesh-node.js'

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
