import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MeshNode, optionsFromVariables } from 'silo-mesh'

// These let the example run without any variable. A real server sets SILO_MESH_SERVER_ID, SILO_MESH_SECRET_FILE
// and SILO_MESH_DATA_DIR.
const dataDir = mkdtempSync(join(tmpdir(), 'match-'))
const defaults = { clusterId: 'skyblock', serverId: 'match-1', secret: randomBytes(32), dataDir }

const node = await MeshNode.start(optionsFromVariables(defaults))
await node.ready
log(node.identity.serverId, 'is', node.status().standing)

async function shutDown(): Promise<void> {
  // A departure is refused without a peer or a majority, and the node then keeps running.
  const { notLeft, unsaved } = await node.stop({ depart: true }).catch(async (error: Error) => {
    const { unsaved } = await node.stop()
    return { notLeft: error.message, unsaved }
  })
  if (notLeft) log('keep the data directory:', notLeft)
  log('unsaved:', unsaved.length)
}

// A server calls this from its handler of SIGTERM, or from the shutdown hook of its framework.
await shutDown()
rmSync(dataDir, { recursive: true })
