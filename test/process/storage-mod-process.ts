/** A game server with the manual's storage mod, whose links lead through the test's proxies. */

import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import { join } from 'node:path'
import { MeshNode, type NewAnchor } from 'silo-mesh'
import { openAnchors, openTitles } from '../../docs/examples/storage-mod.js'
import { serveParent } from '../../src/platform/serve-parent.js'

export interface Arguments {
  readonly serverId: string
  readonly folder: string
  readonly port: number
  readonly found: boolean
  /** The proxy for the address of each other server. */
  readonly routes: Record<string, string>
}

/** The bundled package cannot use an environment that is made of the unbundled classes, so its sockets are redirected. */
function dialThrough(routes: Arguments['routes']) {
  const { connect } = net
  net.connect = ((options: net.TcpNetConnectOpts) => {
    const proxy = routes[`ws://${options.host}:${options.port}`]
    return connect(proxy ? { ...options, port: Number(new URL(proxy).port) } : options)
  }) as typeof connect
  syncBuiltinESMExports()
}

async function start({ folder, found, port, routes, serverId }: Arguments) {
  dialThrough(routes)
  const node = await MeshNode.start({
    clusterId: 'mod',
    serverId,
    found,
    secret: new Uint8Array(32).fill(1),
    dataDir: join(folder, 'mesh'),
    listen: { host: '127.0.0.1', port },
    peers: Object.keys(routes),
    rejoinGraceMs: 500,
  })
  const [anchors, titles] = await Promise.all([openAnchors(node, folder, serverId), openTitles(node, folder)])
  return { anchors, node, titles }
}

const started = start(JSON.parse(process.argv[2]!))
const patience = { timeoutMs: 120_000 }

const handlers = {
  place: async (anchor: NewAnchor) => void (await (await started).anchors.register(anchor, patience)),
  destroy: async (id: string) => (await started).anchors.unregister(id, patience),
  name: async ([storage, text]: [string, string | null]) => (await started).titles.set(storage, text),
  autosave: async () => (await started).titles.save(),
  voters: async () => (await started).node.raft.view()?.peers.filter(({ voter }) => voter).length,
  async anchors() {
    const { entries } = await (await started).node.anchors.list({ limit: 1_000 })
    return entries.map(({ id }) => id)
  },
}

export type Handlers = typeof handlers
serveParent(handlers)
