import { serverOfReplica } from '../../src/base/model/identity.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { Retiring } from '../../src/mesh/membership/core/retiring.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { isUpTo } from '../../src/state/model/fold.js'
import type { Server } from '../cluster/server.js'
import { counters } from './counters.js'
import { restartWhenRetired } from './membership.js'
import { RetiringHunt, TIMEOUT_MS } from './retiring-hunt.js'
import type { Workload } from './workload.js'

type Host = Server<MeshNode>

const APART_MS = 2_000
const REPORTS_MS = 1_500
/** Time for a retired server to come back as a new one, and to send its report. */
const RETURN_MS = 8_000

/**
 * Deposits and withdrawals as in `counters`, while a server is retired whose last writes only one member holds. That member
 * reports last, the others merge beyond their own reports, and it is then lost and retired too. The reclaim stalls until
 * then, or in some runs until a new server of that name has reported in its place.
 */
export const reporterHunt: Workload = {
  name: 'reporter-hunt',
  begin(run) {
    counters.begin(run)
    run.onRunning((server, node) => restartWhenRetired(run, server, node))
    const hunt = new ReporterHunt(run, 'reporter-hunt')
    run.override(Retiring.prototype, 'missing', (missing) => {
      return function (this: Retiring, server, mesh) {
        return server === hunt.stalled ? [mesh.self] : missing.call(this, server, mesh)
      }
    })
    run.override(Retiring.prototype, 'takes', (takes) => {
      return function (this: Retiring, partition, replica, to) {
        const server = serverOfReplica(replica)
        const entry = server === hunt.writer.name ? this.entries.get(server) : undefined
        // The reclaim waits for the member cell of a returned writer, so a lag that covered it too would never end.
        const isFenced = entry?.phase === 'fenced' && isUpTo(replica, entry.last)
        const lags =
          (isFenced || server === hunt.stalled) && hunt.lagging.has(run.cluster.kernel.owner?.server)
        return !lags && takes.call(this, partition, replica, to)
      }
    })
    hunt.begin()
  },
}

class ReporterHunt extends RetiringHunt {
  /** The retired server for which every member believes that a report is missing. */
  stalled: string | undefined
  readonly writer = this.run.cluster.servers.at(-1)!
  /** The servers that merge nothing of the writer before the reclaim: the likely successor, and the reporter once it is lost. */
  readonly lagging = new Set<number | undefined>([0])

  protected play(draw: SeededRandom): void {
    const { writer } = this
    const [member, reporter] = this.run.cluster.servers.slice(-3) as [Host, Host]
    this.lagging.delete(reporter.number)
    const loseReporter = () => {
      this.fell(reporter)
      this.lagging.add(reporter.number)
      this.retire(reporter, member, () => {
        if (draw.chance(0.5)) this.replace(reporter)
        else this.stalled = undefined
        this.after(RETURN_MS, () => this.endRound())
      })
    }
    const loseWriter = () => {
      const replica = writer.node?.status().replica ?? ''
      const knownAt = ({ node }: Host) => node && inspect(node).partitions.get('')!.known(replica)
      this.fell(writer)
      this.stalled = writer.name
      this.retire(writer, member, () =>
        this.after(REPORTS_MS, () => {
          super.heal()
          this.when(() => knownAt(member) === knownAt(reporter) || undefined, loseReporter)
        }),
      )
    }
    this.after(draw.integer(2_000, 4_000), () => {
      this.cutOff(writer, reporter)
      this.after(APART_MS, loseWriter)
    })
  }

  protected override heal(): void {
    this.stalled = undefined
    super.heal()
  }

  private replace(server: Host): void {
    server.replaceDisk(new Map())
    this.run.strong.answered()
    this.run.cluster.diskReplaced(server.number, undefined)
    server.start()
  }

  private retire(gone: Host, at: Host, then: () => void): void {
    const ask = (node: MeshNode) => node.members.retire([gone.name], { timeoutMs: TIMEOUT_MS })
    this.askToRetire(at, ask, () => this.after(0, then))
  }
}
