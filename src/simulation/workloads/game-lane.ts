import type { SeededRandom } from '../../base/util/seeded-random.js'
import { RequestRunner } from '../../game-api/request-runner.js'
import { createServices } from '../../game-api/serve.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { attempt, pauseOf } from './attempt.js'
import { hasCode } from './counters.js'
import { REPEATED_AFTER } from './travelling-player.js'

const MOST_PAUSE_MS = 40
const LOST_SHARE = 0.1

interface Call {
  readonly operation: object
  readonly receive: (result: never) => void
}

/** The calls of a game that outlives its node. They go out as numbered requests, each repeated until it is answered. */
export class GameLane {
  isClosed = false
  private readonly waiting: Call[] = []
  private unanswered: readonly Call[] = []
  private sequence = 1

  constructor(
    run: Run,
    readonly server: Server<MeshNode>,
    private readonly random: SeededRandom,
  ) {
    run.onRunning((running) => {
      if (running === server) attempt(run, server, 'serve a game', (node) => this.serve(node))
    })
  }

  call<Result>(operation: object, receive: (result: Result) => void): void {
    this.waiting.push({ operation, receive })
  }

  private async serve(node: MeshNode): Promise<void> {
    const { random, server } = this
    const runner = new RequestRunner(createServices(node))
    const { generation } = server
    const isRunning = () => server.generation === generation && server.node === node
    for (; isRunning() && !this.isClosed; await pauseOf(node, random.uniform() * MOST_PAUSE_MS)) {
      if (this.unanswered.length === 0) this.unanswered = this.waiting.splice(0)
      const calls = this.unanswered
      if (calls.length === 0) continue
      const request = {
        client: 'game',
        sequence: this.sequence,
        operations: calls.map(({ operation }) => operation),
      }
      const body = JSON.stringify(request)
      const text = await runner.answer(Buffer.from(body), JSON.parse(body)).catch((error: unknown) => {
        if (!hasCode(error, REPEATED_AFTER)) throw error
      })
      if (text === undefined || !isRunning() || random.chance(LOST_SHARE)) continue
      this.sequence++
      this.unanswered = []
      const results: never[] = JSON.parse(text).results
      for (const [index, { receive }] of calls.entries()) receive(results[index]!)
    }
  }
}
