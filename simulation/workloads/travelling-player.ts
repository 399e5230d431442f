import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { RequestRunner } from '../../src/game-api/request-runner.js'
import { createServices } from '../../src/game-api/serve.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { troublesDiskOf } from '../faults/disk-trouble.js'
import type { Run } from '../run/run.js'
import { attempt, pauseOf } from './attempt.js'
import { hasCode } from './counters.js'

/** The errors after which a client sends the same request again. */
export const REPEATED_AFTER = new Set(['NOT_RUNNING', 'DISK_FULL', 'JOURNAL_FAILED', 'OVERLOADED'])

const PLACE = { storage: 'chest', item: 'sim:carried' }
const KIT = 1_000
const MOST_PAUSE_MS = 100
const SAVE_SHARE = 0.25
const LEAVE_SHARE = 0.12

/** The player's items, including those in flight, with what the session needs to be stored beside them. */
interface Save {
  readonly held: number
  readonly mark?: string
  readonly position?: number
  readonly closed?: boolean
}

interface Operation {
  readonly op: string
  readonly [field: string]: unknown
}

interface Result {
  readonly error?: { readonly code: string; readonly message: string }
  readonly amount?: string
  readonly mark?: string
  readonly position?: number
  readonly ready?: boolean
  readonly corrections?: readonly { readonly amount: string }[]
}

/** One stay of the player at one game. */
interface Visit {
  readonly server: Server<MeshNode>
  readonly loaded: Save
  live: Save | undefined
  isReady: boolean
  hasMoveInFlight: boolean
}

/**
 * A player whose games use save sessions of the game API. They save at any moment, crash, and hand the player to other
 * games with moves in flight, and in the end the player and the storage have exactly the kit.
 */
export class TravellingPlayer {
  private readonly untilUs: number
  private stored: Save = { held: KIT }
  private visit: Visit
  private isDone = false

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
  ) {
    this.untilUs = run.nowUs + run.options.safetyMs * 1_000
    this.visit = this.logIn()
    for (const server of run.cluster.servers) {
      const lane: Lane = { sequence: 0, unanswered: undefined }
      run.onRunning((running) => {
        if (running === server)
          attempt(run, server, 'serve a player', (node) => this.serve(server, node, lane))
      })
    }
  }

  fault(): string | undefined {
    if (!this.isDone) return `the player has not come to rest at ${this.visit.server.name}`
    for (const { name, node } of this.run.cluster.servers) {
      const stock = Number(node?.storage(PLACE.storage).visible(PLACE.item))
      if (node && stock + this.stored.held !== KIT)
        return `the player has ${this.stored.held} of ${KIT} items, and ${name} sees ${stock} in the storage`
    }
    return undefined
  }

  private logIn(): Visit {
    const server = this.random.pick(this.run.cluster.servers)
    return { server, loaded: this.stored, live: undefined, isReady: false, hasMoveInFlight: false }
  }

  private async serve(server: Server<MeshNode>, node: MeshNode, lane: Lane): Promise<void> {
    const runner = new RequestRunner(createServices(node))
    const { generation } = server
    const isRunning = () => server.generation === generation && server.node === node
    while (isRunning() && !this.isDone) {
      if (this.visit.server === server) lane.unanswered ??= this.nextRequest(++lane.sequence)
      if (lane.unanswered) {
        const { request, visit } = lane.unanswered
        const answer = runner.answer(Buffer.from(JSON.stringify(request)), request)
        if (visit === this.visit) this.saveOrLeave()
        const text = await answer.catch((error: unknown) => {
          if (!hasCode(error, REPEATED_AFTER)) throw error
        })
        if (text !== undefined && isRunning() && !this.random.chance(0.1)) {
          lane.unanswered = undefined
          if (visit === this.visit) this.book(request.operations, JSON.parse(text).results)
          if (visit === this.visit) this.saveOrLeave()
        }
      }
      await pauseOf(node, this.random.uniform() * MOST_PAUSE_MS)
    }
  }

  private nextRequest(sequence: number): Lane['unanswered'] {
    return { visit: this.visit, request: { client: 'player', sequence, operations: this.nextOperations() } }
  }

  private nextOperations(): Operation[] {
    const { random, visit } = this
    const { live } = visit
    if (!live) {
      const { held: _held, ...save } = visit.loaded
      return [{ op: 'saves.open', scope: { player: 'traveller' }, ...save, timeoutMs: 1_000 }]
    }
    if (!visit.isReady || this.isOver || random.chance(SAVE_SHARE)) {
      this.stored = live
      return [{ op: 'saves.confirm', session: live.mark, position: live.position }]
    }
    visit.hasMoveInFlight = true
    return Array.from({ length: random.integer(1, 3) }, () => ({
      ...(random.chance(0.6) ? { op: 'insert' } : { op: 'take', timeoutMs: 200 }),
      ...PLACE,
      amount: random.integer(1, 9),
      session: live.mark,
    }))
  }

  private book(operations: readonly Operation[], results: readonly Result[]): void {
    const { visit } = this
    visit.hasMoveInFlight = false
    for (const [index, result] of results.entries()) {
      const { op } = operations[index]!
      const { amount, corrections = [], error, mark, position = 0 } = result
      // A server that has stepped aside refuses logins, which the player repeats.
      const isTurnedAway = op === 'saves.open' && error?.code === 'OVERLOADED'
      if (isTurnedAway && troublesDiskOf(this.run.options.faults, visit.server.number)) continue
      if (error && error.code !== 'SAVE_OWNER_UNAVAILABLE')
        this.run.fail('W21', `${op} of the player failed: ${error.message}`, visit.server.number)
      else if (op === 'saves.confirm') {
        visit.isReady = true
        this.isDone = this.isOver
      } else if (mark !== undefined) {
        const held = corrections.reduce((sum, each) => sum + Number(each.amount), visit.loaded.held)
        visit.live = { held, mark, position }
        visit.isReady = result.ready === true
      } else if (amount !== undefined) {
        const { held, position: before = 0 } = visit.live!
        const gain = Number(amount) * (op === 'take' ? 1 : -1)
        visit.live = { ...visit.live, held: held + gain, position: Math.max(before, position) }
      }
    }
  }

  /** The engine saves without telling the node. The player leaves by a logout, or with a crash of the game. */
  private saveOrLeave(): void {
    const { random, visit } = this
    if (this.isOver || !visit.live) return
    if (random.chance(SAVE_SHARE)) this.stored = visit.live
    if (!random.chance(LEAVE_SHARE)) return
    if (random.chance(0.5)) this.stored = { ...visit.live, closed: !visit.hasMoveInFlight }
    this.visit = this.logIn()
  }

  private get isOver(): boolean {
    return this.run.nowUs >= this.untilUs
  }
}

/** The numbered requests of one game, which outlives its node. */
interface Lane {
  sequence: number
  unanswered:
    | {
        readonly visit: Visit
        readonly request: {
          readonly client: string
          readonly sequence: number
          readonly operations: Operation[]
        }
      }
    | undefined
}
