import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Server } from '../../cluster/server.js'
import { type Run, textOf } from '../../run/run.js'
import { hasCode } from '../counters.js'
import { DEAL_REFUSALS } from '../deals/moves.js'
import { type Block, isFarm, sizeOf } from './blocks.js'
import type { Move } from './books.js'
import { TICKS_A_SECOND } from './plan.js'
import type { Works } from './works.js'

const REFUSALS: ReadonlySet<string> = new Set([...DEAL_REFUSALS, 'LEVEL_NOT_REACHED', 'SERVER_RETIRED'])

/** One process of a game server, with what all parts of its game need. */
export class Shift {
  /** The ticks so far. */
  ticks = 0
  /** The moves outside sessions that the next confirmation covers. */
  private unconfirmed: Move[] = []
  private confirmations = 0

  constructor(
    readonly run: Run,
    readonly works: Works,
    readonly server: Server<MeshNode>,
    readonly node: MeshNode,
  ) {}

  get isOver(): boolean {
    return this.server.node !== this.node || this.run.over
  }

  get isBlocked(): boolean {
    return this.works.blocked === this.server.number
  }

  get hasConfirmedAll(): boolean {
    return this.unconfirmed.length === 0 && this.confirmations === 0
  }

  /** Whether a block works in this tick. */
  isDue(block: Block): boolean {
    return this.ticks % (isFarm(block) ? TICKS_A_SECOND : block.ticks) === 0
  }

  /** Lets a block with a container work, and returns by how much its content changes. */
  work(block: Block, held: number): number {
    const { books } = this.works
    if (isFarm(block)) {
      const made = Math.max(0, Math.min(block.amount, sizeOf(block) - held))
      books.supplied(block.item, made)
      return made
    }
    const used = this.isBlocked ? 0 : Math.max(0, Math.min(block.amount, held))
    books.used(block.name, used)
    return -used
  }

  /** Books a move outside any session. A negative amount has left the storages. */
  moved(item: string, amount: number): void {
    if (amount !== 0) this.unconfirmed.push(this.works.books.mayHaveMoved(item, amount))
  }

  /** Makes the moves so far certain. A server that may be retired loses what only its own disk holds. */
  confirmMoves(): void {
    const { node, run, server, works } = this
    const moves = this.unconfirmed.splice(0)
    if (moves.length === 0) return
    const confirm = async () => {
      this.confirmations += 1
      try {
        await node.flush(server === run.members.at(-1) ? 'QUORUM' : 'LOCAL')
        for (const move of moves) works.books.confirm(move)
      } catch (error) {
        this.unconfirmed = [...moves, ...this.unconfirmed]
        throw error
      } finally {
        this.confirmations -= 1
      }
    }
    this.attempt('flush', confirm)
  }

  /** Any error that a fault does not explain fails the run. The games never pause, so the run does not wait for these tasks. */
  attempt(what: string, task: () => Promise<unknown>): void {
    task().catch((error: unknown) => {
      if (!hasCode(error, REFUSALS)) this.run.fail('O2', `${what}: ${textOf(error)}`, this.server.number)
    })
  }
}
