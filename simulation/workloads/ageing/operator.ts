import { DepartureRefusedError } from '../../../src/base/model/errors.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { UNCONFIRMED } from '../../../src/mesh/link/admission.js'
import { inspect } from '../../../src/node/inspect.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Server } from '../../cluster/server.js'
import type { NameIn } from '../../coverage/expected.js'
import { type Run, textOf } from '../../run/run.js'
import { hasCode } from '../counters.js'
import { restartWhenRetired } from '../membership.js'
import { REFUSALS } from '../operator-of-keys.js'

export type Host = Server<MeshNode>

const ENDED = new Set(['SERVER_RETIRED', 'NOT_RUNNING'])
/** What a fault may do to a tool, besides the refusals of any operator's call. */
const SETBACKS = new Set([
  ...REFUSALS,
  'LEVEL_NOT_REACHED',
  'READ_LEVEL_NOT_REACHED',
  'LOCK_LOST',
  'LOCK_TIMEOUT',
])
const LOOK_MS = 50
const RETRY_MS = 500
/** No fault lasts nearly so long, so every step of the operator succeeds within this time. */
const STEP_MS = 90_000
/** In a calm, a tool gets past the faults that are still to come within this time. */
const TOOL_MS = 30_000

/** Starts, stops, removes and retires servers. Each step is repeated until it has succeeded, as a person would do. */
export class Operator {
  private readonly ready = new WeakSet<MeshNode>()
  /** Servers that the operator is working on, so that games and other steps keep away. */
  private readonly busy = new Set<Host>()
  /** Servers that have returned empty before their retirement, and whose name the mesh may refuse. */
  private readonly refusable = new Set<Host>()

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    /** A voter that never loses its disk. It tells the operator what the mesh knows. */
    readonly steady: Host,
  ) {
    run.onRunning((server, node) => {
      restartWhenRetired(run, server, node)
      this.awaitReady(server, node)
    })
  }

  private awaitReady(server: Host, node: MeshNode): void {
    const { run } = this
    node.ready.then(
      () => this.ready.add(node),
      (error: unknown) => {
        if (hasCode(error, ENDED)) return
        // A peer that has no majority cannot know that the name is free. The program then waits again.
        if (!textOf(error).includes(UNCONFIRMED) && !this.refusable.has(server))
          run.fail('F11', `${server.name} cannot join: ${textOf(error)}`, server.number)
        run.cluster.after(RETRY_MS, () => run.cluster.within(server, () => this.awaitReady(server, node)))
      },
    )
  }

  isReady({ node }: Host): boolean {
    return node !== undefined && this.ready.has(node)
  }

  isFree(server: Host): boolean {
    return this.isReady(server) && !this.busy.has(server)
  }

  async workOn(servers: readonly Host[], work: () => Promise<void>): Promise<void> {
    for (const server of servers) this.busy.add(server)
    await work()
    for (const server of servers) this.busy.delete(server)
  }

  /** Starts a server under a name that is not free yet. */
  async whileRefused(server: Host, work: () => Promise<void>): Promise<void> {
    this.refusable.add(server)
    this.switchOn(server)
    await work()
    this.refusable.delete(server)
  }

  /** Starts the server, and does not wait for it. */
  switchOn(server: Host): void {
    server.heldDown = false
    server.start()
  }

  async start(server: Host): Promise<void> {
    this.switchOn(server)
    await this.until('F11', () => (this.isReady(server) ? undefined : `${server.name} is not ready`))
  }

  async stop(server: Host): Promise<void> {
    server.heldDown = true
    await this.until('N2', () => {
      server.stop()
      return server.state === 'down' ? undefined : `${server.name} has not stopped`
    })
  }

  crash(server: Host): void {
    server.heldDown = true
    if (this.random.chance(0.5)) server.losePower()
    else server.kill()
  }

  /** The server leaves the mesh, and its directory is deleted. One that could not leave is started again. */
  async depart(server: Host, invariant = 'F11'): Promise<void> {
    await this.repeat(invariant, `the departure of ${server.name}`, async () => {
      await this.start(server)
      const answer = await this.call(server, 'leave', (node) => node.stop({ depart: true }))
      if (answer instanceof DepartureRefusedError && answer.reason === 'retiring')
        this.run.fail('F11', `the reused name ${server.name} cannot leave: ${answer.message}`, server.number)
      if (answer instanceof Error) return answer.message
      server.kill()
      return answer.notLeft
    })
    this.run.checked('F11')
    this.run.coverage.count('ageing', 'departure')
    this.wipe(server)
    this.run.ledger.lastLossWasDeparture()
  }

  /** Deletes the server's directory. The next server of this name has a key of its own. */
  wipe(server: Host): void {
    server.heldDown = true
    server.keptElsewhere.clear()
    server.replaceDisk(new Map())
    this.run.strong.answered()
    this.run.cluster.diskReplaced(server.number, undefined)
  }

  /** Returns the server's replica once the mesh knows it. Nobody can retire a server that is unknown. */
  async awaitKnown(server: Host): Promise<string> {
    let replica = ''
    await this.until('C2', () => {
      replica = this.isReady(server) ? inspect(server.node!).replica : ''
      const isKnown = this.steady.node && coreOf(this.steady.node).view.lastReplicaOf(server.name) === replica
      return isKnown ? undefined : `${this.steady.name} does not know ${server.name}`
    })
    return replica
  }

  /** Asks one of the given servers after another, because a server counts as dead only after a while. */
  async retire({ name }: Host, replica: string, askable: readonly Host[]): Promise<void> {
    await this.repeat('F11', `the retirement of ${name}`, async () => {
      const answer = await this.call(this.random.pick(askable), 'retire', async (node) => {
        await node.members.retire([name], { timeoutMs: 3_000 })
        return coreOf(node).durableState.partitions.gone.has(replica)
      })
      if (answer instanceof Error) return answer.message
      return answer ? undefined : `${replica} is not fenced`
    })
    this.run.coverage.count('ageing', 'retirement')
  }

  /** Resolves to an error if the server refuses, is down or dies meanwhile. */
  async call<Answer>(server: Host, what: string, act: (node: MeshNode) => Promise<Answer>) {
    const { run } = this
    const { generation } = server
    let outcome: { answer: Answer | Error } | undefined
    if (server.node === undefined) return new Error(`${server.name} is ${server.state}`)
    run.cluster.within(server, (node) => {
      const answered = act(node).then((answer) => (outcome = { answer }))
      run.ask(server, what, answered, (error) => {
        if (error === undefined) return
        if (!hasCode(error, SETBACKS)) run.fail('O2', `${what}: ${textOf(error)}`, server.number)
        outcome = { answer: error as Error }
      })
    })
    const hasDied = () => server.generation !== generation || server.state === 'down'
    await this.until('O1', () => (outcome || hasDied() ? undefined : `${what} has no outcome`))
    return outcome ? outcome.answer : new Error(`${server.name} has died`)
  }

  /** Repeats a call until it has succeeded. */
  insist(
    invariant: string,
    server: Host,
    what: string,
    act: (node: MeshNode) => Promise<unknown>,
  ): Promise<void> {
    return this.repeat(invariant, what, async () => {
      const answer = await this.call(server, what, act)
      return answer instanceof Error ? answer.message : undefined
    })
  }

  /** Uses a tool until it has no complaint. One that has all that it needs must neither refuse nor warn for long. */
  demand(invariant: NameIn<'check'>, complaint: () => Promise<string | undefined>): Promise<void> {
    this.run.checked(invariant)
    return this.poll(invariant, complaint, TOOL_MS, 4 * RETRY_MS)
  }

  /** The same for a call on one server, which must soon succeed. */
  require(
    invariant: NameIn<'check'>,
    server: Host,
    what: string,
    act: (node: MeshNode) => Promise<unknown>,
  ): Promise<void> {
    return this.demand(invariant, async () => {
      const answer = await this.call(server, what, act)
      return answer instanceof Error ? `${server.name} cannot ${what}: ${answer.message}` : undefined
    })
  }

  /** Waits until `whyNot` returns no reason. A reason that lasts for `withinMs` breaks the invariant. */
  until(invariant: string, whyNot: () => string | undefined, withinMs = STEP_MS): Promise<void> {
    return this.poll(invariant, async () => whyNot(), withinMs, LOOK_MS)
  }

  pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.run.cluster.after(ms, resolve))
  }

  private repeat(invariant: string, what: string, attempt: () => Promise<string | undefined>): Promise<void> {
    const whyNot = () => attempt().then((reason) => reason && `${what} fails: ${reason}`)
    return this.poll(invariant, whyNot, STEP_MS, RETRY_MS)
  }

  async poll(
    invariant: string,
    whyNot: () => Promise<string | undefined>,
    withinMs: number,
    everyMs: number,
  ): Promise<void> {
    const { run } = this
    const untilUs = run.nowUs + withinMs * 1_000
    for (let reason = await whyNot(); reason !== undefined; reason = await whyNot()) {
      if (run.nowUs > untilUs) run.fail(invariant, `after ${withinMs} ms ${reason}`, undefined)
      await this.pass(everyMs)
    }
  }
}
