import { TestMesh } from '../../../src/testing.js'
import { byAnchors } from './by-anchors.js'
import { byChunks, byHoppers } from './by-containers.js'
import { byExtract, byTake, byTryWithdraw } from './by-own-loop.js'
import { DEFLATE } from './deflate.js'
import type { Floor, Site } from './floor.js'
import type { Logistics, Traffic } from './logistics.js'
import { POOL, type Started, type Way } from './way.js'

export const WAYS = {
  hoppers: byHoppers,
  chunks: byChunks,
  anchors: byAnchors,
  extract: byExtract,
  try: byTryWithdraw,
  take: byTake,
} as const satisfies Record<string, Way>

export interface MeshSettings {
  readonly way: keyof typeof WAYS
  readonly roundTripMs: number | undefined
  readonly seed: number
}

const DATABASE_MS = 2
const SETUP_LIMIT = { timeoutMs: 600_000 }
/** Within this time the servers have linked up, and know of the stock. */
const SETTLE_MS = 2_000

/** Starts a journalled server for each site. The first is the keeper, and has the stock. */
export async function startMesh(floor: Floor, settings: MeshSettings): Promise<Logistics> {
  const { roundTripMs, seed, way } = settings
  const mesh = new TestMesh({
    seed,
    databaseMs: DATABASE_MS,
    ...(roundTripMs !== undefined && { roundTripMs }),
  })
  const traffic: Traffic = { frames: 0, bytes: 0 }
  mesh.ports = { compressor: DEFLATE }
  mesh.onFrame = (_from, _to, _sentUs, frame) => {
    traffic.frames += 1
    traffic.bytes += frame.length
  }

  const servers = new Map<Site, Started>()
  for (const site of floor.sites) {
    const options = { worlds: [site.id], kind: servers.size === 0 ? 'keeper' : 'game' } as const
    servers.set(site, await WAYS[way]({ mesh, site, options }))
  }
  const nodes = [...servers.values()].map(({ node }) => node)
  const pools = nodes.map((node) => node.storage(POOL))
  await mesh.passUntil(Promise.all(nodes.map(({ ready }) => ready)), SETUP_LIMIT)
  if (floor.stock > 0) for (const item of floor.items) pools[0]!.deposit(item, floor.stock)
  await mesh.pass(SETTLE_MS)
  for (const { connect } of servers.values()) if (connect) await mesh.passUntil(connect(), SETUP_LIMIT)

  return {
    traffic,
    pass: (ms) => mesh.pass(ms),
    after: (ms) => mesh.after(ms),
    serve: (site) => servers.get(site)!.serve?.(),
    pooled: (item) => pools.map((pool) => Number(pool.quantity(item))),
    [Symbol.asyncDispose]: () => mesh.stop(),
  }
}
