import type { Test } from 'tap'
import { CommandQueue } from '../../src/backends/driver/core/command-queue.js'
import type { MeshNode } from '../../src/index.js'
import { Lane, LinkProxy } from '../../src/platform/link-proxy.js'
import { until } from '../until.js'

const STRONG = { level: 'STRONG', timeoutMs: 120_000 } as const

/** The URL of a local database behind a proxy that adds 80 ms to each round trip. */
export async function distantUrl(t: Test, url: string): Promise<string> {
  const lane = new Lane()
  lane.delayMs = () => 40
  const distant = new URL(url)
  const { port } = distant
  const proxy = await LinkProxy.open(lane, lane, () => Number(port))
  t.teardown(() => proxy.close())
  distant.port = new URL(proxy.address).port
  return distant.href
}

/** The far server draws tickets while the others write without a pause, until it has drawn three through a helper. */
export async function checkWritesFromAfar(t: Test, far: MeshNode, near: readonly MeshNode[]): Promise<void> {
  const { receipt } = CommandQueue.prototype
  const helpers = new Set<string>()
  CommandQueue.prototype.receipt = function (server) {
    helpers.add(server)
    receipt.call(this, server)
  }
  let isOver = false
  const writing = near.map(async ({ identity, provider }) => {
    while (!isOver) await provider.incrementCounter(identity.serverId, 1, STRONG)
  })
  const tickets: bigint[] = []
  const draw = async () => tickets.push(await far.provider.incrementCounter('tickets', 1, STRONG))
  try {
    await until(() => draw().then(() => near.some(({ identity }) => helpers.has(identity.serverId))))
    for (let more = 0; more < 3; more++) await draw()
  } finally {
    isOver = true
    CommandQueue.prototype.receipt = receipt
    await Promise.all(writing)
  }
  for (const { provider } of near) tickets.push(await provider.incrementCounter('tickets', 1, STRONG))
  t.same(
    tickets,
    tickets.map((_, at) => BigInt(at + 1)),
    'all servers have each write once',
  )
}
