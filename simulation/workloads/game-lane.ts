import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { RequestRunner } from '../../src/game-api/request-runner.js'
import { createServices } from '../../src/game-api/serve.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Holder } from '../../src/saves/core/handover.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { attempt, pauseOf } from './attempt.js'
import { hasCode } from './counters.js'
import { REPEATED_AFTER } from './travelling-player.js'

const MOST_PAUSE_MS = 40
const DEFER_AFTER_MS = 20
const LOST_SHARE = 0.1
const ATTENDING_SHARE = 0.2

/** A session as its game's background thread sees it. */
export interface AttendedSession {
  /** Undefined unless the session may still write its save. */
  readonly mark: string | undefined
  readonly isFailing?: boolean
  recall(): void
  crash(): void
}

interface Call {
  readonly operation: object
  readonly receive: (result: never) => void
}

/** The calls of a game that outlives its node. They go out as numbered requests, each repeated until it is answered. */
export class GameLane {
  isClosed = false
  /** Begins the background work of a game that lends its store, at each of its starts. */
  lendStore: (() => void) | undefined
  /** Those of the present instance. */
  readonly sessions: AttendedSession[] = []
  /** By mark, the positions of the saves that have been stored since the last report. */
  readonly stored = new Map<string, number>()
  private readonly waiting: Call[] = []
  private unanswered: readonly Call[] = []
  /** Undefined until the present instance has claimed its name. */
  private sequence: number | undefined
  private restarts = 0
  private ended: string[] = []

  constructor(
    run: Run,
    readonly server: Server<MeshNode>,
    private readonly random: SeededRandom,
  ) {
    run.onRunning((running) => {
      if (running === server) attempt(run, server, 'serve a game', (node) => this.serve(node))
    })
    // The game ran on the same machine.
    run.onLostDisk((lost) => lost === server && this.restart())
  }

  get holder(): Holder {
    return { client: 'game', instance: `instance-${this.restarts}` }
  }

  /** The game crashes with all its sessions, and starts again. */
  restart(): void {
    for (const session of this.sessions.splice(0)) session.crash()
    this.restarts++
    this.sequence = undefined
    this.waiting.length = 0
    this.unanswered = []
    this.lendStore?.()
  }

  call<Result>(operation: object, receive: (result: Result) => void): void {
    this.waiting.push({ operation, receive })
  }

  private async serve(node: MeshNode): Promise<void> {
    const { random, server } = this
    const runner = new RequestRunner(createServices(node))
    const { generation } = server
    const isRunning = () => server.generation === generation && server.node === node
    const ignoreAway = (error: unknown): undefined => {
      if (!hasCode(error, REPEATED_AFTER)) throw error
    }
    for (; isRunning() && !this.isClosed; await pauseOf(node, random.uniform() * MOST_PAUSE_MS)) {
      const { holder, restarts } = this
      const isHeard = () => isRunning() && restarts === this.restarts && !random.chance(LOST_SHARE)
      const send = async (request: object): Promise<never[] | undefined> => {
        const body = JSON.stringify(request)
        const text = await runner.answer(Buffer.from(body), JSON.parse(body)).catch(ignoreAway)
        return text !== undefined && isHeard() ? JSON.parse(text).results : undefined
      }
      if (this.sequence === undefined) {
        const last = await runner.claim(holder.client, holder.instance).catch(ignoreAway)
        if (last !== undefined && isHeard()) this.sequence = last + 1
      } else if (random.chance(ATTENDING_SHARE)) {
        const results = await send({ operations: [{ op: 'saves.attend', holder, ...this.report() }] })
        if (results) this.close(results[0]!)
      } else {
        if (this.unanswered.length === 0) this.unanswered = this.waiting.splice(0)
        const { sequence, unanswered: calls } = this
        const operations = calls.map(({ operation }) => operation)
        const results =
          calls.length > 0 && (await send({ ...holder, sequence, deferAfterMs: DEFER_AFTER_MS, operations }))
        if (!results) continue
        this.sequence = sequence + 1
        this.unanswered = []
        const isDeferred = (index: number) => 'deferred' in (results[index] as unknown as object)
        this.waiting.unshift(...calls.filter((_, index) => isDeferred(index)))
        for (const [index, { receive }] of calls.entries()) if (!isDeferred(index)) receive(results[index]!)
      }
    }
  }

  private report(): object {
    const stored = [...this.stored].map(([session, position]) => ({ session, position }))
    this.stored.clear()
    const failing = this.sessions.flatMap(({ isFailing, mark }) =>
      isFailing ? { session: mark, unsavedMs: 0, problem: 'its state is unsaveable' } : [],
    )
    return { ended: this.ended, stored, failing }
  }

  private close({ recalled }: { readonly recalled: readonly string[] }): void {
    this.ended = recalled.filter((mark) => !this.sessions.some((session) => session.mark === mark))
    for (const session of this.sessions) if (recalled.includes(session.mark!)) session.recall()
  }
}
