import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/**
 * Nothing leaves a server before its journal holds it: neither its own writes (J1) nor the acknowledgement of others'
 * (J3). A crash shows a violation: the server must still have each write that it sent or acknowledged before.
 */
export function persistedFirst(run: Run): Checker {
  /** Server name → partition and replica → the highest number that the server reported to others as held. */
  const told = new Map<string, Map<string, number>>()
  run.probes.on('holdingKnown', ({ number, partition, replica, server }) => {
    const topics = told.get(server) ?? new Map<string, number>()
    told.set(server, topics)
    const topic = `${partition}\n${replica}`
    topics.set(topic, Math.max(number, topics.get(topic) ?? 0))
  })
  /** Worlds that a server has dropped, with what it had acknowledged of them. */
  const dropped = new Set<string>()
  run.probes.on('hostingChanged', ({ isHosted, partition }, server) => {
    if (!isHosted) dropped.add(`${run.cluster.servers[server]!.name}\n${partition}`)
  })
  run.onRunning((server, node) => {
    // Two processes have this name: the reported numbers may come from the disk of the other one.
    if (run.isCopied(server.number)) return
    if (run.options.durability[server.number] === 'memory' || run.ledger.hasForgotten(server.number)) {
      told.delete(server.name)
      return
    }
    const kept = [...(told.get(server.name) ?? [])].filter(
      ([topic]) => !dropped.has(`${server.name}\n${topic.slice(0, topic.indexOf('\n'))}`),
    )
    compare(run, server, node, new Map(kept))
    node.on('incarnation', ({ replica, before }) => {
      if (run.ledger.hasForgotten(server.number)) return
      run.fail(
        'J1',
        `${server.name} had sent others writes of ${before} that it lost; now ${replica}`,
        server.number,
      )
    })
  })
  return { invariants: ['J1', 'J3'] }
}

function compare(
  run: Run,
  server: Server<MeshNode>,
  node: MeshNode,
  told: ReadonlyMap<string, number>,
): void {
  const status = node.status()
  for (const [topic, number] of told) {
    const [partition, replica] = topic.split('\n') as [string, string]
    run.checked('J3')
    const vector = status.partitions.find((candidate) => candidate.partition === partition)?.versionVector
    const kept = vector?.[replica] ?? 0
    const isFolded = inspect(node).partitions.get(partition)?.folds.isReleased(replica) ?? false
    // A server drops a retired replica once it learns that the retirement is over, which a restart may have to learn again.
    const isRetired = () =>
      run.cluster.servers.some(
        (other) => other.node && inspect(other.node).partitions.get('')?.folds.gone.isRetired(replica),
      )
    if (kept >= number || isFolded || isRetired()) continue
    run.fail(
      'J3',
      `${server.name} acknowledged ${replica} up to ${number} and has ${kept} after a restart`,
      server.number,
    )
  }
}
