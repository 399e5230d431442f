import type { Backend } from '../base/ports/backend.js'
import { MeshNode } from '../node/mesh-node.js'
import { serveParent } from '../platform/serve-parent.js'
import { TEST_TIMINGS } from './backend-bench.js'

const ITEM = 'minecraft:diamond'

const handlersOf = (node: MeshNode) => ({
  met: async () => String(node.members.list().filter(({ status }) => status === 'alive').length),
  deposit: async (amount: number) => {
    await node.storage('vault').deposit(ITEM, amount).durable
  },
  withdraw: async (amount: number) => {
    const taken = await node.storage('vault').withdraw(ITEM, amount, { mode: 'optimistic' })
    return taken.settled
  },
  quantity: async () => String(node.storage('vault').visible(ITEM)),
  audit: async () => {
    const { outcome, servers } = await node.audit.mesh()
    return `${outcome} ${servers.length}`
  },
  stop: async () => {
    await node.stop()
  },
})

/** @internal */
export type BackendProcessHandlers = ReturnType<typeof handlersOf>

/**
 * The program of one server in a process of its own, for the option `program` of `backendConformance`. It ends with the process
 * that has started it.
 *
 * ```ts
 * await backendProcess((place) => new MyBackend({ url: place }))
 * ```
 *
 * @param open makes a client of the store from `BackendUnderTest.place`
 */
export async function backendProcess(open: (place: string) => Backend | Promise<Backend>): Promise<void> {
  const [place = '', clusterId = '', serverId = ''] = process.argv.slice(2)
  const backend = await open(place)
  const node = await MeshNode.start({
    clusterId,
    serverId,
    secret: new Uint8Array(32),
    backend,
    ...TEST_TIMINGS,
  })
  serveParent(handlersOf(node))
}
