import type { Backend } from '../base/ports/backend.js'
import { MeshNode } from '../node/mesh-node.js'
import { TEST_TIMINGS } from './backend-bench.js'

/** A request from the test to a server in another process. Answers are strings. */
export interface Question {
  readonly id: number
  readonly what: keyof typeof ANSWERS
  readonly amount: number
}

export interface Answer {
  readonly id: number
  readonly value?: string
  readonly error?: string
}

const ITEM = 'minecraft:diamond'

const ANSWERS = {
  met: async (node: MeshNode) =>
    String(node.members.list().filter(({ status }) => status === 'alive').length),
  deposit: async (node: MeshNode, amount: number) => {
    await node.storage('vault').deposit(ITEM, amount).durable
    return 'done'
  },
  withdraw: async (node: MeshNode, amount: number) => {
    const taken = await node.storage('vault').withdraw(ITEM, amount)
    return taken.settled
  },
  quantity: async (node: MeshNode) => String(node.storage('vault').quantity(ITEM)),
  audit: async (node: MeshNode) => {
    const { outcome, servers } = await node.audit.mesh()
    return `${outcome} ${servers.length}`
  },
  stop: async (node: MeshNode) => {
    await node.stop()
    return 'done'
  },
}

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
  process.on('message', ({ amount, id, what }: Question) => {
    ANSWERS[what](node, amount).then(
      (value) => process.send?.({ id, value }),
      (error: unknown) => process.send?.({ id, error: String(error) }),
    )
  })
  process.once('disconnect', () => process.exit())
  process.send?.({ id: 0, value: 'runs' })
}
