/**
 * A game server in a process of its own, which receives orders over IPC. It kills itself with SIGKILL at the ordered
 * moment: before or after a write to its journal, or while its application handles a compensation.
 */
import type { AppendFile, Environment } from '../../src/base/ports/environment.js'
import { MeshNode } from '../../src/index.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { reportToParent, serveParent } from '../../src/platform/serve-parent.js'
import { SECRET } from '../node/loopback-mesh.js'
import { balanceOf } from './balance-of.js'

export interface Order {
  /** With `acknowledging`, the process dies in the same turn as the acknowledgement, before that is on disk. */
  readonly moment: 'before' | 'after' | 'told' | 'acknowledging'
  /** The write to the journal, counted from now, to which `before` and `after` refer. */
  readonly write?: number
}

export interface Arguments {
  readonly dataDir: string
  readonly peers: readonly string[]
  /** False: the node runs without its application. */
  readonly listens: boolean
}

const { dataDir, peers, listens } = JSON.parse(process.argv[2]!) as Arguments
let writesLeft = Number.POSITIVE_INFINITY
let moment: Order['moment'] | undefined

const node = await MeshNode.start({
  clusterId: 'test',
  serverId: 'killed',
  secret: SECRET,
  dataDir,
  peers,
  syncIntervalMs: 100,
  heartbeatIntervalMs: 100,
  rejoinGraceMs: 300,
  environment: deadly(createRealEnvironment()),
})
if (listens) {
  node.on('compensated', ({ id }) => {
    if (moment === 'told') die()
    reportToParent(id)
  })
}

const vault = node.storage('vault')
const handlers = {
  async withdraw({ amount, item }: { item: string; amount: number }) {
    const withdrawal = await vault.withdraw(item, amount, { mode: 'optimistic' })
    await withdrawal.durable
    return withdrawal.id ?? withdrawal.kind
  },
  quantity: (item: string) => Number(vault.quantity(item)),
  balance: (item: string) => balanceOf(node, item),
  replicate: (options: { timeoutMs: number }) => node.flush('STRONG', options),
  async acknowledge(id: string) {
    const wasOpen = node.withdrawals.acknowledge(id)
    if (moment === 'acknowledging') die()
    await node.flush()
    return wasOpen
  },
  compensations: () => node.withdrawals.compensations().map(({ id }) => id),
  die(order: Order) {
    moment = order.moment
    writesLeft = order.write ?? Number.POSITIVE_INFINITY
  },
}
export type Handlers = typeof handlers
serveParent(handlers)

function deadly(real: Environment): Environment {
  const openAppend = async (path: string): Promise<AppendFile> => {
    const file = await real.disk.openAppend(path)
    const { append } = file
    file.append = async (chunks, options) => {
      writesLeft -= 1
      if (writesLeft <= 0 && moment === 'before') die()
      await append.call(file, chunks, options)
      if (writesLeft <= 0) die()
    }
    return file
  }
  const disk = new Proxy(real.disk, {
    get: (target, name) => {
      if (name === 'openAppend') return openAppend
      const member = Reflect.get(target, name)
      return typeof member === 'function' ? member.bind(target) : member
    },
  })
  return { ...real, disk }
}

function die(): never {
  process.kill(process.pid, 'SIGKILL')
  // The signal comes within this call or not at all.
  throw new Error('still alive')
}
