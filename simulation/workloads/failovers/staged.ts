import { SaveUnverifiableError } from '../../../src/base/model/errors.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { MAX_LOST_MS } from '../../../src/saves/core/lost-saves.js'
import type { SaveSession } from '../../../src/saves/session/save-session.js'
import type { Server } from '../../cluster/server.js'
import { hasRightClocks } from '../../run/for-backends.js'
import { type Run, textOf } from '../../run/run.js'
import type { Line } from '../deals/line.js'
import { AsynchronousDatabase, PROMOTION_MS } from './database.js'
import { COIN, Saver } from './saver.js'

/** The numbers of saves reach every server within this time. */
const SETTLE_MS = 1_500

/** Stages failovers, and what only looks like one, in a healed mesh. */
export class Stage {
  constructor(
    private readonly run: Run,
    private readonly lineOf: (server: Server<MeshNode>, node: MeshNode) => Line,
    private readonly random: SeededRandom,
  ) {}

  /** Returns the players that have to be counted. */
  async play(): Promise<Saver[]> {
    const survivors = await this.failOver()
    await this.loginOnCopy()
    if (this.random.chance(0.5)) await this.restoreDump()
    return survivors
  }

  private async failOver(): Promise<Saver[]> {
    const { random, run } = this
    const database = new AsynchronousDatabase(run)
    const savers = [0, 1, 2].map((number) => new Saver(run, `survivor-${number}`, database))
    await Promise.all(savers.map((saver) => this.visit(saver, 30)))
    const sessions = await Promise.all(savers.map((saver) => this.logIn(saver)))
    await Promise.all(sessions.map(({ close }) => random.chance(0.5) && close()))
    await this.pass(SETTLE_MS)

    const sinceUs = run.nowUs
    const playOn = async (saver: Saver, index: number) => {
      await sessions[index]!.close()
      const next = await this.logIn(saver)
      await next.move(random.pick([0, 10, -10]))
      if (random.chance(0.5)) await next.close()
      return next
    }
    const later = await Promise.all(savers.map(playOn))
    const lostMs = (run.nowUs - sinceUs) / 1_000
    // Servers that are far apart take longer for this than a failover may lose.
    if (lostMs < MAX_LOST_MS / 2) database.failOver(lostMs)
    await Promise.all(later.map(({ isOpen, move }) => isOpen() && move(5)))
    await this.pass(PROMOTION_MS + SETTLE_MS)

    const admitted: Saver[] = []
    for (const saver of savers) {
      try {
        await this.visit(saver, 0)
        admitted.push(saver)
      } catch (error) {
        // Wrong clocks cannot show that the crashes of this run have preceded the save.
        if (hasRightClocks(run.options) || !textOf(error).includes('ledger lines are missing'))
          run.fail('U23', `a failover locks ${saver.name} out: ${textOf(error)}`, undefined)
      }
      if (!saver.isCounted) run.fail('U23', `the outdated save of ${saver.name} loads as it is`, undefined)
    }
    return admitted
  }

  private async loginOnCopy(): Promise<void> {
    const database = new AsynchronousDatabase(this.run)
    const saver = new Saver(this.run, 'on-a-copy', database)
    await this.visit(saver, 0)
    const copy = database.copy()
    await this.visit(saver, 10)
    await this.requireRefusal(saver, copy, 'a second copy')
  }

  private async restoreDump(): Promise<void> {
    const { run } = this
    const database = new AsynchronousDatabase(run)
    const saver = new Saver(run, 'in-a-dump', database)
    await this.visit(saver, 0)
    await this.pass(SETTLE_MS)
    const sinceUs = run.nowUs
    await this.visit(saver, 10)
    await this.pass(MAX_LOST_MS + SETTLE_MS)
    await this.visit(saver, 10)
    database.failOver((run.nowUs - sinceUs) / 1_000)
    await this.requireRefusal(saver, database, 'a restored dump')
  }

  private async requireRefusal(
    saver: Saver,
    database: AsynchronousDatabase,
    what: 'a restored dump' | 'a second copy',
  ): Promise<void> {
    await this.pass(SETTLE_MS)
    const outcome = await this.logIn(saver, database).then(
      () => 'a session',
      (error: unknown) => error,
    )
    if (!(outcome instanceof SaveUnverifiableError))
      this.run.fail('U23', `the login on ${what} ends in ${textOf(outcome)}`, undefined)
    this.run.coverage.count('failovers', `${what} refused`)
  }

  private async visit(saver: Saver, coins: number): Promise<void> {
    const { close, move } = await this.logIn(saver)
    await move(coins)
    await close()
  }

  /** Logs in on any server. The calls of the result run in that server's process. */
  private async logIn(saver: Saver, database?: AsynchronousDatabase) {
    const { cluster, members } = this.run
    const server = this.random.pick(members.filter(({ node }) => node))
    const within = <Result>(task: (node: MeshNode) => Promise<Result>) =>
      new Promise<Result>((resolve) => cluster.within(server, (node) => resolve(task(node))))
    const session = await within((node) => saver.logIn(node, this.lineOf(server, node), database))
    return {
      isOpen: () => !session.signal.aborted,
      close: () => within(() => session.close()),
      move: (coins: number) => within(() => moveCoins(session, saver, coins)),
    }
  }

  private pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.run.cluster.after(ms, resolve))
  }
}

/** Banks so many coins, or with a negative number takes them. */
export async function moveCoins(session: SaveSession, { storage }: Saver, coins: number): Promise<void> {
  if (coins > 0) session.storage(storage).insert(COIN, coins)
  if (coins < 0) await session.storage(storage).take(COIN, -coins, { timeoutMs: 200 })
}
