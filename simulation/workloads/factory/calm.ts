import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { requireFedMachines, requireLittleHeldBack } from '../../checkers/machines-fed.js'
import type { Server } from '../../cluster/server.js'
import { FACTORY_SERVERS, POOL } from '../../run/for-factory.js'
import type { Run } from '../../run/run.js'
import { untilItComesAbout } from '../come-about.js'
import { cutBetween } from '../cut-between.js'
import type { Game } from './game.js'
import { type MachinePlan, producedPerSecond } from './plan.js'
import type { Works } from './works.js'

const STEP_WITHIN_MS = 60_000
/** The machines use about twice what is made, so they need as long for a backlog as it took to pile up. */
const BACKLOG_USED_WITHIN_MS = 240_000
/** The pool has no backlog when it holds no more than this much of the production. */
const BACKLOG_SECONDS = 12
/** Within this time the servers have noticed a shortage, or that a consumer has stopped. */
const NOTICED_MS = 12_000
/** The second window is so long that a consumer which went on collecting its share would clearly exceed its bound. */
const WINDOW_MS = { ofAll: 24_000, inTrouble: 48_000 } as const

/** The longest that a calm may take. */
export const CALM_MS =
  (2 * FACTORY_SERVERS + 3) * STEP_WITHIN_MS + BACKLOG_USED_WITHIN_MS + 2 * (NOTICED_MS + WINDOW_MS.inTrouble)

const TROUBLES = ['blocked', 'dead', 'cut off'] as const

/** What follows the faults: the machines of all servers must be fed, and then those of all but one, which has stopped. */
export class Calm {
  constructor(
    private readonly run: Run,
    private readonly works: Works,
    /** The latest game of each server. */
    private readonly games: ReadonlyMap<number, Game>,
    private readonly isConnected: () => boolean,
  ) {}

  async play(random: SeededRandom): Promise<void> {
    const { run, works } = this
    const { machines, victim } = works.plan
    await this.untilAllPlay()
    await untilItComesAbout(
      run,
      'W25',
      'the machines have not used the backlog',
      BACKLOG_USED_WITHIN_MS,
      () => this.backlog(),
    )
    await this.requireFed(machines, WINDOW_MS.ofAll)

    const trouble = random.pick(TROUBLES)
    const repair = this.cause(trouble, run.members[victim]!)
    run.coverage.count('factory', `consumer ${trouble}`)
    await this.requireFed(
      machines.filter(({ server }) => server !== victim),
      WINDOW_MS.inTrouble,
    )
    requireLittleHeldBack(run, works.plan, trouble)
    repair()
    await this.untilAllPlay()

    works.isClosing = true
    await this.untilEveryServer('closed its game', ({ number }) => this.games.get(number)!.isAtRest)
  }

  private untilAllPlay(): Promise<void> {
    return this.untilEveryServer(
      'begun to play',
      ({ number }) => this.isConnected() && this.games.get(number)!.isOpen,
    )
  }

  private untilEveryServer(done: string, holds: (server: Server<MeshNode>) => boolean): Promise<void> {
    const { run } = this
    return untilItComesAbout(run, 'C2', `not every server has ${done}`, STEP_WITHIN_MS, () =>
      run.members.find((server) => !holds(server))?.name.concat(' has not'),
    )
  }

  private backlog(): string | undefined {
    const { run, works } = this
    const pool = run.members[0]!.node!.storage(POOL)
    const item = run.items.find(
      (each) => pool.visible(each) > BACKLOG_SECONDS * producedPerSecond(works.plan, each),
    )
    return item && `the pool holds ${pool.visible(item)} ${item}`
  }

  private async requireFed(machines: readonly MachinePlan[], windowMs: number): Promise<void> {
    const { books } = this.works
    await this.pass(NOTICED_MS)
    books.takeOutput()
    await this.pass(windowMs)
    requireFedMachines(this.run, machines, books.takeOutput(), windowMs / 1_000)
  }

  /** Returns the function that ends the trouble. */
  private cause(trouble: (typeof TROUBLES)[number], victim: Server<MeshNode>): () => void {
    const { run, works } = this
    if (trouble === 'cut off')
      return cutBetween(
        run,
        [victim],
        run.members.filter((other) => other !== victim),
      )
    if (trouble === 'dead') {
      victim.losePower()
      return () => victim.start()
    }
    works.blocked = victim.number
    return () => {
      works.blocked = undefined
    }
  }

  private pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.run.cluster.after(ms, resolve))
  }
}
