import { serverOfReplica } from '../../src/base/model/identity.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { SILENT_LINK_MS } from '../../src/mesh/link/open-link.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { EventKind } from '../../src/virtual/kernel/event.js'
import type { Server } from '../cluster/server.js'
import { type Run, textOf } from '../run/run.js'
import { strongOf } from '../strong/access.js'
import { ENDED_GROUP_FILE } from '../strong/group-writes.js'
import { hasCode } from './counters.js'
import { Hunt, type Leader } from './hunt.js'
import type { Workload } from './workload.js'

const WRITE_EVERY_MS = 400
const TIMEOUT_MS = 2_000
const FINAL_TIMEOUT_MS = SILENT_LINK_MS + 15_000
const HOLD_MS = 200
const REFUSALS = new Set(['NO_QUORUM', 'OUTCOME_UNKNOWN', 'OVERLOADED', 'NOT_RUNNING', 'ABORTED'])

/**
 * Founders that restart with what their program says: `found: true` at every start. They keep nothing, or lose their disk
 * but not their key, or were founded twice by `init` with one key; and they meet the others late. An operator recovers one
 * member or two. Meanwhile all servers write through whatever strong group they are in.
 */
export const founders: Workload = {
  name: 'founders',
  begin(run) {
    writeThroughout(run, run.cluster.kernel.random.fork('workload-founders'))
    new FounderHunt(run, 'founders').begin()
  },
  /**
   * Every server of the healed mesh makes a strong write. Then all compete for one anchor position, which exactly
   * one must win, and for one lock, which they must hold in turn.
   */
  finish(run) {
    let inside = 0
    let created = 0
    const { servers } = run.cluster
    for (const server of servers) {
      run.cluster.within(server, (node) => {
        const options = { timeoutMs: FINAL_TIMEOUT_MS }
        const position = { x: 1, y: 1, z: 1 }
        const anchor = node.anchors.create({ storage: 'vault', world: 'final', position }, options)
        run.ask(server, 'the last anchor', anchor, (error) => {
          if (error === undefined) created += 1
          else if (!hasCode(error, new Set(['CONFLICT']))) fail(run, server, 'C3', `anchor: ${textOf(error)}`)
          if (created > 1) fail(run, server, 'RAFT-18', 'two servers created an anchor at one position')
        })
        const hold = async () => {
          if (++inside > 1) fail(run, server, 'RAFT-15', 'two servers hold one lock')
          await new Promise<void>((resolve) => {
            server.machine.process?.schedule(HOLD_MS * 1000, EventKind.harness, resolve)
          })
          inside -= 1
        }
        run.ask(server, 'the last lock', node.locks.executeAtomic('final', hold, options), (error) => {
          if (error !== undefined) fail(run, server, 'C3', `lock on a healed server: ${textOf(error)}`)
        })
      })
    }
  },
}

/** All servers write through whatever strong group they are in, while anything may fail. */
export function writeThroughout(run: Run, random: SeededRandom): void {
  const { safetyMs } = run.options
  for (let atMs = 0, number = 0; atMs < safetyMs; atMs += WRITE_EVERY_MS, number++) {
    const server = random.pick(run.cluster.servers)
    run.cluster.after(atMs, () => run.cluster.within(server, (node) => write(run, server, node, number)))
  }
}

function fail(run: Run, { number }: Server<MeshNode>, invariant: string, detail: string): void {
  run.fail(invariant, detail, number)
}

function write(run: Run, server: Server<MeshNode>, node: MeshNode, number: number): void {
  const key = `log/${number}`
  const strong = strongOf(node)
  const success = [{ kind: 'put', key, value: new Uint8Array(), lease: 0 } as const]
  run.ask(server, `write ${key}`, strong.transact({ success }, { timeoutMs: TIMEOUT_MS }), (error) => {
    if (error !== undefined) {
      if (!hasCode(error, REFUSALS)) fail(run, server, 'O2', `write ${key}: ${textOf(error)}`)
      return
    }
    run.strong.answered()
    // Read the group id after the answer, because the server may not have belonged to any group when the write
    // began.
    const groupId = coreOf(node).durableState.raftDisk.belongsTo
    const { durability, names } = run.options
    const { voters = [] } = strong.status()?.raft.configuration ?? {}
    const isOnDisk = (voter: string) => durability[names.indexOf(serverOfReplica(voter))] !== 'memory'
    const isKept = voters.length > 0 && voters.every(isOnDisk)
    run.groupWrites.acknowledged.push({ key, groupId, server: server.number, isKept })
  })
}

class FounderHunt extends Hunt {
  protected play(draw: SeededRandom): void {
    const [founder, ...others] = this.run.cluster.servers as [Server<MeshNode>, ...Server<MeshNode>[]]
    // Often strike while the founder is handing over its vote, just after others have joined its group.
    const isEarly = draw.fork('early').chance(0.4)
    const isDue = ({ server, status }: Leader) =>
      !isEarly || server !== founder || status.configuration.learners.length > 0
    this.when(
      () => this.leaders().find(isDue),
      () => {
        this.after(isEarly ? draw.integer(100, 700) : draw.integer(0, 8_000), () => {
          if (draw.fork('recovery').chance(0.2)) this.recover(draw)
          else {
            // Cut the founder off, so that any group it founds after its restart is founded alone.
            if (draw.chance(0.6)) this.cutOff(founder)
            this.forgets(founder, draw)
            const [other] = draw.shuffle(others)
            if (draw.chance(0.3)) this.fell(other!)
          }
          this.after(draw.integer(1_000, 5_000), () => this.endRound())
        })
      },
    )
  }

  /** An operator gives up a group, perhaps one that only seems to be lost, and perhaps on two of its members. */
  private recover(draw: SeededRandom): void {
    const { cluster, groupWrites, options } = this.run
    const kept = cluster.servers.filter(({ number }) => options.durability[number] !== 'memory')
    const chosen = draw.shuffle(kept).slice(0, draw.integer(1, 2))
    if (draw.chance(0.5)) this.cutOff(...chosen.slice(0, 1))
    for (const server of chosen) {
      this.fell(server)
      groupWrites.recoveries.add(server.number)
      server.start()
    }
  }

  /** Makes the founder lose its memory, and sometimes its disk. The operator keeps a copy of its key. */
  private forgets(founder: Server<MeshNode>, draw: SeededRandom): void {
    const { cluster, options } = this.run
    // Decide this while the founder still runs, because it may be the only member of its group.
    const losesDisk = options.durability[0] !== 'memory' && draw.chance(0.7) && cluster.mayLoseDisk(0)
    this.fell(founder)
    if (losesDisk) {
      for (const [path, bytes] of founder.machine.disk.image())
        if (ENDED_GROUP_FILE.test(path)) this.run.groupWrites.lostFiles.push(Buffer.from(bytes).toString())
      founder.replaceDisk(new Map())
      cluster.diskReplaced(0, undefined)
    }
    founder.start()
  }
}
