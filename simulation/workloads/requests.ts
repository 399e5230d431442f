import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { RequestRunner } from '../../src/game-api/request-runner.js'
import { createServices } from '../../src/game-api/serve.js'
import { PartitionImport } from '../../src/node/imports.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { attempt, pauseOf } from './attempt.js'
import { comeAbout } from './come-about.js'
import { hasCode } from './counters.js'
import { RESOLVED_WITHIN_MS, resolveAll } from './retries.js'
import { REPEATED_AFTER, TravellingPlayer } from './travelling-player.js'
import type { Workload } from './workload.js'

const CHEST = 'chest'
const IMPORTED = 'imported'
const IMPORT_BATCHES = 40
const MOST_PAUSE_MS = 300
const EARLY_CRASH_SHARE = 0.5
const RELOAD_SHARE = 0.05
const RETRY_MS = 300
const LEVEL_TIMEOUT_MS = 1_500
const SETTLED_WITHIN_MS = 45_000
const FENCED = new Set(['INSTANCE_FENCED'])

const callersOfRuns = new WeakMap<Run, readonly (GameClient | Importer | TravellingPlayer)[]>()

/**
 * Each server has a game that sends requests to the game API's runner, and an operator imports a file. Both repeat what
 * a crash has left unanswered, and every write has to take effect exactly once (W21). Games are reloaded, and
 * their earlier instances keep sending. One player travels between the games, which save him when they like.
 */
export const requests: Workload = {
  name: 'requests',
  finishMs: SETTLED_WITHIN_MS + RESOLVED_WITHIN_MS + 5_000,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-requests')
    const clients = run.cluster.servers.map(
      (server) => new GameClient(run, server, random.fork(server.number)),
    )
    callersOfRuns.set(run, [
      ...clients,
      new Importer(run, random.fork('import')),
      new TravellingPlayer(run, random.fork('player')),
    ])
  },
  finish(run) {
    comeAbout(run, 'W21', 'requests and imports that count once', SETTLED_WITHIN_MS, () => {
      run.checked('W21')
      const [fault] = callersOfRuns.get(run)!.flatMap((caller) => caller.fault() ?? [])
      if (fault === undefined) resolveAll(run, () => run.cluster.servers.flatMap(({ node }) => node ?? []))
      return fault
    })
  },
}

interface Answer {
  readonly results: readonly { readonly amount?: string; readonly error?: unknown }[]
  readonly reached?: boolean
}

interface Request {
  readonly client: string
  readonly instance: string
  readonly sequence: number
  readonly operations: readonly { readonly op: string; readonly [field: string]: unknown }[]
}

/** A game in another process, which outlives its node and books each answer once. */
class GameClient {
  private readonly untilUs: number
  private readonly place: { readonly storage: string; readonly world?: string }
  private readonly item: string
  /** Each request deposits one of these, so their quantity on a server tells which requests it holds. */
  private readonly counter: string
  private sequence = 0
  /** Counts the starts of the game. */
  private instance = 0
  private hasClaimed = false
  private deposits = 0
  private unanswered: Request | undefined
  private readonly booked = { item: 0n, counter: 0n }

  constructor(
    private readonly run: Run,
    private readonly server: Server<MeshNode>,
    private readonly random: SeededRandom,
  ) {
    const { world } = random.pick(run.places.filter((place) => run.hosts(server.number, place)))
    this.untilUs = run.nowUs + run.options.safetyMs * 1_000
    this.place = { storage: CHEST, ...(world !== undefined && { world }) }
    this.item = `sim:sent_${server.number}`
    this.counter = `sim:requests_${server.number}`
    run.onRunning((running) => {
      if (running !== server) return
      attempt(run, server, 'retry a deposit', (node) => this.retryDeposit(node))
      attempt(run, server, 'send requests', (node) => this.send(node))
      if (random.chance(EARLY_CRASH_SHARE)) this.crashSoon()
    })
  }

  /** A crash within the startup check leaves the next start with writes that are durable but have no number. */
  private crashSoon(): void {
    const { random, run, server } = this
    const { generation } = server
    run.cluster.after(random.integer(100, 500), () => {
      if (server.generation !== generation || !server.node || run.nowUs > this.untilUs) return
      server.kill()
      server.start()
    })
  }

  fault(): string | undefined {
    if (this.unanswered) return `request ${this.sequence} of ${this.server.name} has no answer`
    for (const { name, node } of this.hosts()) {
      for (const kind of ['item', 'counter'] as const) {
        const quantity = this.quantity(node!, this[kind])
        if (quantity !== this.booked[kind])
          return `${name} has ${quantity} ${this[kind]}, and the answers account for ${this.booked[kind]}`
      }
    }
    return undefined
  }

  /** Every start repeats one deposit through the library, until its receipt has reported STRONG. */
  private async retryDeposit(node: MeshNode): Promise<void> {
    const { place, run, server } = this
    const operationId = `${server.number}_${this.deposits}`
    const item = `sim:retried_${operationId}`
    const known = knownTo(node)
    await run
      .storage(node, { world: undefined, ...place })
      .deposit(item, 1, { operationId })
      .reached('STRONG')
    this.deposits += 1
    this.requireHeld(known, item, 1n)
  }

  private async send(node: MeshNode): Promise<void> {
    const runner = new RequestRunner(createServices(node))
    const { generation } = this.server
    const isRunning = () => this.server.generation === generation && this.server.node === node
    while (isRunning() && (this.unanswered || this.run.nowUs < this.untilUs)) {
      if (!this.unanswered && !(await this.changeInstances(runner))) {
        await pauseOf(node, RETRY_MS)
        continue
      }
      if (!isRunning()) return
      const request = this.unanswered ?? this.nextRequest()
      this.unanswered = request
      const known = knownTo(node)
      const text = await runner
        .answer(Buffer.from(JSON.stringify(request)), request)
        .catch((error: unknown) => {
          if (!hasCode(error, REPEATED_AFTER)) throw error
        })
      // Some answers are lost on their way to the game.
      if (text !== undefined && isRunning() && !this.random.chance(0.1))
        this.book(request, JSON.parse(text), known)
      await pauseOf(node, text === undefined ? RETRY_MS : this.random.uniform() * MOST_PAUSE_MS)
    }
  }

  /** Reloads the game now and then, and lets its previous instance send. Returns whether the game may send. */
  private async changeInstances(runner: RequestRunner): Promise<boolean> {
    const { counter, place, random, server } = this
    if (this.hasClaimed && random.chance(RELOAD_SHARE)) {
      this.instance += 1
      this.hasClaimed = false
    }
    const { generation } = server
    try {
      if (!this.hasClaimed) {
        const sequence = await runner.claim('game', String(this.instance))
        if (server.generation !== generation) return false
        this.sequence = sequence
        this.hasClaimed = true
      }
      if (this.instance === 0) return true
      const operations = [{ op: 'deposit', ...place, item: counter, amount: 1 }]
      const late = {
        client: 'game',
        instance: String(this.instance - 1),
        sequence: this.sequence + 1,
        operations,
      }
      await runner.answer(Buffer.from(JSON.stringify(late)), late)
      this.run.fail('W21', `${server.name} has run a request of a fenced instance`, server.number)
    } catch (error) {
      if (hasCode(error, FENCED)) return true
      if (!hasCode(error, REPEATED_AFTER)) throw error
    }
    return false
  }

  private nextRequest(): Request {
    const { counter, item, place, random } = this
    const moves = Array.from({ length: random.integer(1, 4) }, () => {
      const op = random.pick(['deposit', 'insert', 'tryWithdraw', 'take'])
      return { op, ...place, item, amount: random.integer(1, 9), ...(op === 'take' && { timeoutMs: 200 }) }
    })
    return {
      client: 'game',
      instance: String(this.instance),
      sequence: ++this.sequence,
      operations: [...moves, { op: 'deposit', ...place, item: counter, amount: 1 }],
      ...(random.chance(0.5) && { level: 'STRONG', timeoutMs: LEVEL_TIMEOUT_MS }),
    }
  }

  private book({ operations }: Request, { reached, results }: Answer, known: ReadonlySet<string>): void {
    const { booked, counter } = this
    this.unanswered = undefined
    for (const [index, { amount = '0' }] of results.entries()) {
      const { item, op } = operations[index]!
      booked[item === counter ? 'counter' : 'item'] +=
        BigInt(amount) * (op === 'deposit' || op === 'insert' ? 1n : -1n)
    }
    if (reached) this.requireHeld(known, counter, booked.counter)
  }

  private requireHeld(known: ReadonlySet<string>, item: string, quantity: bigint): void {
    for (const { name, node, number } of this.hosts()) {
      if (known.has(name) && this.quantity(node!, item) < quantity)
        this.run.fail('W21', `${this.server.name} reports STRONG for ${item}, and ${name} lacks it`, number)
    }
  }

  private hosts(): Server<MeshNode>[] {
    const { place, run } = this
    return run.cluster.servers.filter(
      ({ node, number }) => node && run.hosts(number, { world: undefined, ...place }),
    )
  }

  private quantity(node: MeshNode, item: string): bigint {
    return this.run.storage(node, { world: undefined, ...this.place }).visible(item)
  }
}

/** An operator who starts an interrupted import again, at the same server or at another. */
class Importer {
  private readonly untilUs: number
  private isDone = false
  private running: { readonly server: Server<MeshNode>; readonly generation: number } | undefined
  private readonly tried = new Set<Server<MeshNode>>()

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
  ) {
    this.untilUs = run.nowUs + run.options.safetyMs * 1_000
    this.keepGoing(random.pick(run.cluster.servers), random.chance(0.5))
  }

  fault(): string | undefined {
    if (!this.isDone) return 'the import has not ended'
    for (const { name, node } of this.run.cluster.servers) {
      if (!node) continue
      const reports = new Map(node.duplicates.list().map((each) => [each.operationId, each.attempts.length]))
      // Another server cannot see a batch that the first has held back since a restart, but one server knows its own.
      if (reports.size > 0 && this.tried.size === 1)
        return `${name} reports a duplicate of an import at one server`
      for (let batch = 0; batch < IMPORT_BATCHES; batch++) {
        const times = BigInt(reports.get(`file/${batch}`) ?? 1)
        const wrong = rowsOf(batch).find(({ item }) => node.storage(IMPORTED).visible(item) !== times)
        if (wrong) return `${name} does not have ${times} of the imported ${wrong.item}`
      }
    }
    return undefined
  }

  private keepGoing(server: Server<MeshNode>, changesServer: boolean): void {
    const { random, run, running } = this
    if (this.isDone || run.over) return
    run.cluster.after(RETRY_MS, () => this.keepGoing(server, changesServer))
    if (running?.server.node && running.server.generation === running.generation) return
    const at = changesServer ? random.pick(run.cluster.servers) : server
    attempt(run, at, 'import', async (node) => {
      const mine = { server: at, generation: at.generation }
      this.running = mine
      await this.importAt(at, node).finally(() => {
        if (this.running === mine) this.running = undefined
      })
    })
  }

  private async importAt(server: Server<MeshNode>, node: MeshNode): Promise<void> {
    const file = new PartitionImport(node, 'file', undefined)
    const pauseMs = this.run.options.safetyMs / IMPORT_BATCHES
    await file.catchUp(LEVEL_TIMEOUT_MS)
    this.tried.add(server)
    for (let batch = 0; batch < IMPORT_BATCHES; batch++) {
      const isNew = await file.apply(batch, rowsOf(batch), 'import')
      if (isNew && this.run.nowUs < this.untilUs) await pauseOf(node, pauseMs * this.random.uniform())
    }
    this.isDone = true
  }
}

/** A level counts only the servers that a node knows. */
function knownTo(node: MeshNode): ReadonlySet<string> {
  return new Set(node.members.list().map(({ serverId }) => serverId))
}

function rowsOf(batch: number) {
  return ['a', 'b'].map((row) => ({ storage: IMPORTED, item: `sim:row_${batch}${row}`, deposit: 1 }))
}
