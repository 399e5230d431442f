import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MeshNode } from 'silo-mesh'
import { serveGameApi } from 'silo-mesh/game-api'

const dataDir = mkdtempSync(join(tmpdir(), 'silo-mesh-'))
const node = await MeshNode.start({
  clusterId: 'skyblock',
  serverId: 'lobby',
  secret: randomBytes(32),
  dataDir,
})

const api = await serveGameApi(node, { port: 0 }) // 0 takes any free port
log('games connect to', api.url, 'with the token in', api.tokenFile)

// A game sends this request twice, as it would after losing the first answer.
const headers = { authorization: `Bearer ${readFileSync(api.tokenFile, 'utf8').trim()}` }
const operations = [{ op: 'deposit', storage: 'vault', item: 'diamond', amount: 64 }]
const body = JSON.stringify({ client: 'shop', sequence: 1, operations })
for (const attempt of ['first', 'repeat']) {
  const response = await fetch(`${api.url}/v1/operations`, { method: 'POST', headers, body })
  log(attempt, (await response.text()).trim())
}
log('stored', node.storage('vault').quantity('diamond'))

await node.stop()
rmSync(dataDir, { recursive: true })
