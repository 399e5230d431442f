/** Measures the CPU time of a search for the twenty lines of a quiet storage among 300,000, also after a restart. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { MeshNode } from '../src/index.js'

const LINES = 300_000
const WANTED = 20
const PLAYERS = 5_000

const dataDir = mkdtempSync(join(tmpdir(), 'silo-mesh-ledger-'))
const ledger = { maxBytes: 128 * 1024 * 1024 }
const start = () =>
  MeshNode.start({ clusterId: 'bench', serverId: 'a', secret: new Uint8Array(32), dataDir, ledger })

async function measure(title: string, node: MeshNode, loose: boolean): Promise<void> {
  // The collection of earlier garbage would count as well.
  await delay(2_000)
  const before = process.cpuUsage()
  const { entries } = await node.ledger.search({ storage: 'guild:quiet', limit: 25, loose })
  const { system, user } = process.cpuUsage(before)
  console.log(`${title}: ${Math.round((system + user) / 1_000)} ms of CPU for ${entries.length} lines`)
}

let node = await start()
try {
  for (let line = 0; line < LINES; line++) {
    const player = `p${(line * 7) % PLAYERS}`
    const isWanted = line % (LINES / WANTED) === 0
    const storage = node.storage(isWanted ? 'guild:quiet' : `bank:${player}`)
    const receipt = storage.deposit('gold', 5, { by: `player:${player}`, scope: { player } })
    if (line % 5_000 !== 4_999) continue
    // The ledger drops lines if it falls too far behind, and a search waits for it.
    await receipt.durable
    await node.ledger.search({ limit: 1 })
  }
  await measure('first search', node, false)
  await measure('second search', node, false)
  await measure('loose search', node, true)
  await node.stop()
  node = await start()
  await measure('first search after a restart', node, false)
} finally {
  await node.stop()
  rmSync(dataDir, { recursive: true, force: true })
}
