import { SaveUnverifiableError } from '../../../src/base/model/errors.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Server } from '../../cluster/server.js'
import type { Run } from '../../run/run.js'
import { attempt, pauseOf } from '../attempt.js'
import { tell, untilItComesAbout } from '../come-about.js'
import { Line } from '../deals/line.js'
import { SESSION_REFUSALS } from '../visit.js'
import type { Workload } from '../workload.js'
import { AsynchronousDatabase } from './database.js'
import { Saver } from './saver.js'
import { moveCoins, Stage } from './staged.js'

const REFUSALS = new Set([...SESSION_REFUSALS, 'CONFLICT', 'SAVE_UNVERIFIABLE'])
const SAVERS = 6
const LOOK_EVERY_MS = 200
const INTRUSION_SHARE = 0.05
const MOST_MOVES = 3
const MOST_PAUSE_MS = 300
const BETWEEN_FAILOVERS_MS = { least: 1_500, most: 9_000 } as const
const LOST_MS = { least: 100, most: 1_500 } as const
const LEFT_WITHIN_MS = 30_000
const COUNTED_WITHIN_MS = 10_000

const games = new WeakMap<Run, Game>()

/**
 * Players bank, take and change servers while their database fails over to a standby that lacks its last second (U23). During the faults
 * a save may be refused, but one that is corrected must be exact. In the healed mesh, a failover must also let everybody in.
 */
export const failovers: Workload = {
  name: 'failovers',
  finishMs: 120_000,
  begin(run) {
    const game = new Game(run, run.cluster.kernel.random.fork('workload-failovers'))
    games.set(run, game)
    game.begin()
  },
  finish(run) {
    tell(run, 'stage the failovers', games.get(run)!.finish())
  },
}

/** A visit that is under way. */
interface Visit {
  readonly line: Line
  outcome?: 'left' | 'failed'
}

class Game {
  private readonly database: AsynchronousDatabase
  private readonly savers: readonly Saver[]
  private readonly lines = new WeakMap<MeshNode, Line>()
  private readonly faultyUntilUs: number
  private readonly failureShare: number
  private forks = 0

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
  ) {
    this.faultyUntilUs = run.nowUs + run.options.safetyMs * 1_000
    this.failureShare = random.pick([0, 0, 0.05])
    this.database = new AsynchronousDatabase(run)
    this.savers = Array.from(
      { length: SAVERS },
      (_, number) => new Saver(run, `saver-${number}`, this.database, random.chance(0.5) ? 1_000 : undefined),
    )
  }

  begin(): void {
    for (const saver of this.savers) this.commute(saver, undefined)
    this.failOverLater()
  }

  async finish(): Promise<void> {
    const { random, run } = this
    await Promise.all(this.savers.map((saver) => this.leaveForGood(saver)))
    const staged = await new Stage(
      run,
      (server, node) => this.lineOf(server, node),
      random.fork('stage'),
    ).play()
    const counted = [...this.savers.filter(({ isCounted }) => isCounted), ...staged]
    run.checked('U23')
    await untilItComesAbout(run, 'U23', 'an exact count', COUNTED_WITHIN_MS, () =>
      run.members
        .flatMap(({ node }) => (node ? counted.flatMap((saver) => saver.miscount(node) ?? []) : []))
        .at(0),
    )
  }

  private failOverLater(): void {
    const { random, run } = this
    const afterMs = random.integer(BETWEEN_FAILOVERS_MS.least, BETWEEN_FAILOVERS_MS.most)
    if (run.nowUs + afterMs * 1_000 >= this.faultyUntilUs) return
    run.cluster.after(afterMs, () => {
      this.database.failOver(random.integer(LOST_MS.least, LOST_MS.most))
      this.failOverLater()
    })
  }

  private commute(saver: Saver, latest: Visit | undefined): void {
    const { random, run } = this
    if (run.nowUs > this.faultyUntilUs || run.over) return
    const next = isActive(latest) && !random.chance(INTRUSION_SHARE) ? latest : this.visit(saver)
    run.cluster.after(LOOK_EVERY_MS, () => this.commute(saver, next))
  }

  private leaveForGood(saver: Saver): Promise<void> {
    let latest: Visit | undefined
    return untilItComesAbout(this.run, 'U23', 'a last logout', LEFT_WITHIN_MS, () => {
      if (latest?.outcome === 'left' && saver.hasLeft) return undefined
      if (!isActive(latest)) latest = this.visit(saver)
      return `${saver.name} has none`
    })
  }

  /** Begins a visit on a random server, unless that is down. */
  private visit(saver: Saver): Visit | undefined {
    const { run } = this
    const draw = this.random.fork(this.forks++)
    const server = draw.pick(run.cluster.servers)
    if (!server.node) return undefined
    const visit: Visit = { line: this.lineOf(server, server.node) }
    const stay = async (node: MeshNode) => {
      try {
        await this.play(node, visit.line, saver, draw)
        visit.outcome = 'left'
      } catch (error) {
        visit.outcome = 'failed'
        if (error instanceof SaveUnverifiableError) this.accept(saver, error)
        throw error
      }
    }
    attempt(run, server, 'log in and out', stay, REFUSALS)
    return visit
  }

  private async play(node: MeshNode, line: Line, saver: Saver, draw: SeededRandom): Promise<void> {
    const session = await saver.logIn(node, line)
    for (let moves = draw.integer(0, MOST_MOVES); moves > 0; moves--) {
      const coins = draw.integer(-30, 30)
      attempt(this.run, line.server, 'move coins', () => moveCoins(session, saver, coins), REFUSALS)
      await pauseOf(node, draw.uniform() * MOST_PAUSE_MS)
    }
    await session.close()
  }

  private accept(saver: Saver, { mark }: SaveUnverifiableError): void {
    saver.accepted = mark
    saver.isCounted = false
    this.run.coverage.count('failovers', 'refused during the faults')
  }

  private lineOf(server: Server<MeshNode>, node: MeshNode): Line {
    const { failureShare, faultyUntilUs, lines, random, run } = this
    const quality = { oneWayMs: 5, failureShare, faultyUntilUs }
    if (!lines.has(node)) lines.set(node, new Line(run, server, node, quality, random.fork(this.forks++)))
    return lines.get(node)!
  }
}

function isActive(visit: Visit | undefined): boolean {
  return visit?.line.isAlive === true && visit.outcome === undefined
}
