import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { CellKind } from '../../src/state/model/cell.js'
import { NO_CELL } from '../../src/state/model/rows.js'
import type { Partition } from '../../src/state/partition/partition.js'
import type { PublishedEvent } from '../run/records.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** How long events are kept when a run does not say. */
const DEFAULT_KEPT_MS = 60 * 60 * 1000

/** The write that carries an event. */
interface Dot {
  readonly replica: Parameters<Partition['known']>[0]
  readonly number: number
}

/**
 * Every published event reaches every subscriber that lives on at least once, if it hears from the mesh within the
 * retention (E1). One that drops repetitions by their id sees it exactly once; a node itself repeats none within one run
 * (E2).
 */
export function eventsDelivered(run: Run): Checker {
  const keptMs = run.options.node.retentionMs ?? DEFAULT_KEPT_MS
  const dots = new Map<string, Dot>()
  const keptUntilUs = ({ publishedUs }: PublishedEvent) =>
    publishedUs + (keptMs * 1_000) / (1 + run.options.maxClockDrift)

  /** Subscribers since before it was published that have not heard it. */
  function* missing({ eventId, publishedUs }: PublishedEvent) {
    for (const server of run.cluster.servers) {
      const heard = run.heard.get(`${server.number} ${server.generation}`)
      if (server.node === undefined || heard === undefined || heard.sinceUs > publishedUs) continue
      if (!heard.events.has(eventId)) yield { server, node: server.node }
    }
  }

  const fail = (
    { eventId, origin }: PublishedEvent,
    server: { readonly name: string; readonly number: number },
  ) => run.fail('E1', `${server.name} never heard event ${eventId} of s${origin}`, server.number)

  return {
    invariants: ['E1', 'E2'],
    observe() {
      for (const event of run.published) {
        // A disk that was put back to before the event may give its number to another write.
        const isLost = run.ledger.hasLostSince(event.origin, event.publishedUs)
        if (isLost || run.nowUs > keptUntilUs(event)) continue
        const dot = dots.get(event.eventId) ?? dotOf(run.cluster.servers[event.origin]!.node, event.eventId)
        if (dot === undefined) continue
        dots.set(event.eventId, dot)
        for (const { node, server } of missing(event)) {
          // The server holds every write up to the event, and the event cannot have expired yet.
          if (inspect(node).partitions.get('')!.known(dot.replica) >= dot.number) fail(event, server)
        }
      }
    },
    atEnd() {
      for (const event of run.published) {
        if (run.nowUs > keptUntilUs(event) || !run.ledger.mustStand(event.entry)) continue
        run.checked('E1')
        for (const { server } of missing(event)) fail(event, server)
      }
    },
  }
}

function dotOf(node: MeshNode | undefined, eventId: string): Dot | undefined {
  const partition = node && inspect(node).partitions.get('')
  const entry = partition?.table.findNamespace(CellKind.event, '')?.entries.get(eventId)
  if (partition === undefined || entry === undefined) return undefined
  const cell = partition.table.findCell(entry, partition.ownReplica.index)
  if (cell === NO_CELL) return undefined
  return { replica: partition.ownReplica.replica, number: partition.table.numberOf(cell) }
}
