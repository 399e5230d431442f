import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { plainInventory } from '../../src/saves/inventory/plain-inventory.js'
import type { SaveSession } from '../../src/saves/session/save-session.js'
import { type Cheat, HONEST_AMOUNT, LOOT } from '../checkers/reversed-once.js'
import type { Server } from '../cluster/server.js'
import type { Counts } from '../run/dealers.js'
import { MemorySave } from '../run/memory-save.js'
import type { Run } from '../run/run.js'
import { attempt, pauseOf } from './attempt.js'

const CARRIED = 7
/** Long enough for the ledger to write the line. */
const PLAY_MS = 200
const SETTLE_EVERY_MS = 1_000

/** A cheater whose save lacks a deposit, because the server crashed. An operator settles the save, and it returns all the same. */
export class BannedPlayer implements Cheat {
  readonly change: bigint = BigInt(CARRIED)
  hasDeposited = false
  isSettled = false
  private readonly bag: Counts = { [LOOT]: CARRIED }
  private readonly store = new MemorySave<Counts>()

  constructor(
    private readonly run: Run,
    private readonly server: Server<MeshNode>,
    /** It is also the name of the save. */
    readonly storage: string,
  ) {}

  async cheat(node: MeshNode, by: string, draw: SeededRandom): Promise<void> {
    const storage = node.storage(this.storage)
    await storage.deposit(LOOT, HONEST_AMOUNT, { by: 'player:alex' }).durable
    const { scope } = await this.logIn(node)
    const receipt = storage.deposit(LOOT, CARRIED, { by, scope })
    this.bag[LOOT] = 0
    await receipt.durable
    this.hasDeposited = true
    this.settleLater(draw)
    await pauseOf(node, PLAY_MS)
    crashSoon(this.run, this.server, 0)
  }

  /** A settled deposit stays made, so the save must lose the items, whatever a rollback has done with them. */
  async comeBack(node: MeshNode): Promise<void> {
    await (await this.logIn(node)).close()
    if (!this.isSettled) return
    this.run.coverage.count('rollbacks', 'settled save returned')
    if (this.bag[LOOT])
      this.run.fail(
        'G3',
        `the settled save ${this.storage} has returned with ${this.bag[LOOT]} items`,
        undefined,
      )
  }

  private settleLater(draw: SeededRandom): void {
    const { run, server, storage: player } = this
    run.cluster.after(SETTLE_EVERY_MS, () => {
      if (this.isSettled || !isFaulty(run)) return
      this.settleLater(draw)
      attempt(run, server, 'settling a save', async (node) => {
        if (
          !node.saves
            .unreconciled()
            .some(({ isOpen, scope }) => !isOpen && 'player' in scope && scope.player === player)
        )
          return
        if (draw.chance(0.3)) crashSoon(run, server, draw.integer(0, 60))
        await node.saves.settle({ player })
        this.isSettled = true
      })
    })
  }

  private logIn(node: MeshNode): Promise<SaveSession> {
    // With take-over the deposit would be saved at once.
    const options = { ...this.store.options, ...plainInventory(this.bag), takeOverAfterMs: undefined }
    return node.saves.open({ player: this.storage }, options)
  }
}

const isFaulty = (run: Run) => run.nowUs < run.options.safetyMs * 1_000

/** Kills and restarts the present process of a server, unless the time for faults is over by then. */
export function crashSoon(run: Run, server: Server<MeshNode>, afterMs: number): void {
  const { generation } = server
  run.cluster.after(afterMs, () => {
    if (server.generation !== generation || !server.node || !isFaulty(run)) return
    server.kill()
    server.start()
  })
}
