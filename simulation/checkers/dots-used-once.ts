import { topicKey } from '../../src/mesh/gossip/core/acknowledgements.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { type Cell, type Delta, isCounterCell } from '../../src/state/model/cell.js'
import { haveSameValue } from '../../src/state/model/same-cell.js'
import { deltaOf } from '../run/delta-of.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** Most cells that the checker remembers. */
const MAX_REMEMBERED = 200_000

/** A number that a writer has given to a second write. */
interface Reuse {
  readonly writer: number
  readonly topic: string
  readonly number: number
  readonly atUs: number
  /** Decided at that moment: later, peers hold the second write under the same number. */
  readonly isExcused: boolean
}

/**
 * A replica never gives one number to two different writes while another server holds the first one (I2). Once no
 * server holds the first write, in memory or on a disk, nobody can confuse the two. The checker looks at each durable
 * flush, since only then may the numbers leave the server.
 *
 * The promise has a limit for a server whose disk was put back to an earlier state. That server asks the others which
 * numbers it used. If some of them stay out of reach for longer than the grace time, it goes on without their answer.
 * It may then reuse numbers that only they had seen. A backup is out of reach as well: restored later, it brings back
 * the first writes of such numbers. Such a run ends here without a verdict.
 */
export function dotsUsedOnce(run: Run): Checker {
  const used = new Map<string, { readonly cell: Cell; readonly atUs: number }>()
  run.onRunning(({ number }, node) => run.holdings.counted(number, run.nowUs, heldBy(node)))
  run.probes.on('deltaMerged', ({ delta, partition, replica, to }, server) => {
    run.holdings.raised(server, run.nowUs, topicKey(partition, replica), to)
    arrived(deltaOf(delta))
  })
  /** Process → peers that sent it a digest, with the time of the last one. */
  const heard = new Map<string, Map<string, number>>()
  const waitedInVain = new Set<string>()
  run.probes.on('digestReceived', ({ peer }, server) => {
    const key = processKey(run, server)
    heard.set(key, (heard.get(key) ?? new Map()).set(peer, run.nowUs))
  })
  run.probes.on('startupGraceOver', (_, server) => void waitedInVain.add(processKey(run, server)))
  /** Whether the writer's grace time had ended and no peer that had sent it a digest held the number then. */
  const isBeyondPromise = (writer: number, topic: string, number: number) => {
    const key = processKey(run, writer)
    if (!waitedInVain.has(key) || !run.ledger.hasForgotten(writer)) return false
    for (const [name, atUs] of heard.get(key) ?? []) {
      if (run.holdings.at(run.options.names.indexOf(name), atUs, topic) >= number) return false
    }
    return true
  }
  const givenAgain: Reuse[] = []
  run.onRestored((server, toUs) => {
    const back = givenAgain.find(
      ({ topic, number, atUs }) => atUs > toUs && number <= run.holdings.of(server, topic),
    )
    if (back) run.endWithout(`a backup of s${server} brings back a write whose number was given again since`)
  })
  const reused = ({ isExcused, number, topic, writer }: Reuse) => {
    if (isExcused) {
      run.endWithout(`s${writer} numbers again after a lost disk, with holders of its writes out of reach`)
    } else run.fail('I2', `${topic.split('\n')[1]} used number ${number} twice`, writer)
  }
  /**
   * A write can be in transit while its number is reused and no server holds it. This checks such a write when it
   * arrives, and also a later write of that lost history.
   */
  const arrived = (delta: Delta) => {
    const topic = topicKey(delta.partition, delta.replica)
    for (const cell of delta.cells) {
      const newest = used.get(`${topic}|${cell.number}`)
      if (newest === undefined) continue
      const isReplaced = !isSame(newest.cell, cell)
      const reuse = givenAgain.find(
        ({ atUs, number, topic: other }) =>
          other === topic &&
          (isReplaced ? number === cell.number : number < cell.number && atUs > newest.atUs),
      )
      if (reuse) reused(reuse)
      // The workload that alters a cell checks that no server takes it. It may be repaired while a delta has it.
      else if (isReplaced && !run.alterations.hasMade(cell))
        run.fail('I2', `${delta.replica} never wrote that as ${cell.number}`, undefined)
    }
  }
  run.probes.on('writesCommitted', (event, writer) => {
    const delta = deltaOf(event.delta)
    const topic = topicKey(delta.partition, delta.replica)
    for (const cell of delta.cells) {
      const dot = `${topic}|${cell.number}`
      run.checked('I2')
      const before = used.get(dot)?.cell
      if (before !== undefined && !isSame(before, cell)) {
        const isExcused = isBeyondPromise(writer, topic, cell.number)
        const reuse = { writer, topic, number: cell.number, atUs: run.nowUs, isExcused }
        givenAgain.push(reuse)
        if (cell.number <= run.holdings.elsewhere(writer, topic)) reused(reuse)
      }
      if (used.size < MAX_REMEMBERED) used.set(dot, { cell, atUs: run.nowUs })
    }
    run.holdings.raised(writer, run.nowUs, topic, delta.to)
  })
  return { invariants: ['I2'] }
}

/** Most cells are counters without grants: these are compared field by field, which is faster than as text. */
function isSame(left: Cell, right: Cell): boolean {
  if (left === right) return true
  if (isCounterCell(left) && isCounterCell(right)) {
    const { deposited, withdrawn, compensated, granted } = left.value
    const other = right.value
    if (deposited !== other.deposited || withdrawn !== other.withdrawn) return false
    if (compensated !== other.compensated || granted.length !== other.granted.length) return false
    if (granted.length === 0) return true
  }
  return haveSameValue(left, right)
}

function processKey(run: Run, server: number): string {
  return `${server} ${run.cluster.servers[server]?.generation}`
}

function heldBy(node: MeshNode): Map<string, number> {
  return new Map(
    node
      .status()
      .partitions.flatMap(({ partition, versionVector }) =>
        Object.entries(versionVector).map(([replica, number]) => [topicKey(partition, replica), number]),
      ),
  )
}
