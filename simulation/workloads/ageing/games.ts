import { prepareItem } from '../../../src/base/model/items/item-key.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { LOTS } from '../../run/for-ageing.js'
import { MOVING_WORLD } from '../../run/for-worlds.js'
import { isDisposable } from '../../run/guests.js'
import type { Place } from '../../run/options.js'
import type { Run } from '../../run/run.js'
import { type Traveller, travellersOf } from '../../run/travellers.js'
import { attempt } from '../attempt.js'
import { perform } from '../counters.js'
import { book } from '../items.js'
import { Visit } from '../visit.js'
import { ask, type Kind, wishOf } from '../withdrawals.js'
import { moveWorld, WORLD_REFUSALS } from '../worlds.js'
import type { Host, Operator } from './operator.js'
import { Traders } from './traders.js'

const STORE = { failureShare: 0, stallShare: 0 }
const STAY_MS = { least: 200, most: 1_500 } as const
const OFFLINE_MS = { least: 500, most: 3_000 } as const
const WORLD_MOVE_SHARE = 0.05

interface Lot {
  readonly place: Place
  readonly item: string
}

/** What players and machines do on whichever servers are running. */
export class Games {
  isPaused = true
  /** The servers on which players log in. The others may lose their disks, which would cost unsaved moves. */
  readonly withSessions = new Set<Host>()
  private readonly stock: readonly Place[]
  private readonly uniqueShare: number
  private readonly largeShare: number
  /** Unique items that have been deposited, and that nobody has asked for yet. */
  private readonly unsold: Lot[] = []
  private trading: Promise<void> | undefined
  private uniques = 0
  private isOver = false

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    private readonly operator: Operator,
  ) {
    this.stock = run.places.filter(({ storage }) => !LOTS.some((lot) => lot === storage))
    run.steadyHosts.add(operator.steady.number)
    this.uniqueShare = random.pick([0, 0.3, 0.6])
    this.largeShare = random.pick([0, 0, 0.3])
  }

  begin(): void {
    void this.work()
    if (this.run.options.hasTraders) this.trading = this.trade(this.random.fork('traders'))
    for (let number = this.random.pick([0, 1, 2]); number > 0; number--) {
      const traveller = {
        scope: { player: `traveller-${number}` },
        stored: undefined,
        takeOverAfterMs: this.random.chance(0.5) ? 300 : undefined,
        hasLeft: false,
      }
      travellersOf(this.run).push(traveller)
      void this.travel(traveller, this.random.fork(`traveller-${number}`))
    }
  }

  /** Call it in a calm. It resolves when the traders have met for the last time. */
  async end(): Promise<void> {
    this.isOver = true
    await this.trading
  }

  /** Makes one operation on this server. */
  operate(server: Host): void {
    const { random, run } = this
    if (random.chance(this.uniqueShare)) {
      if (this.unsold.length > 0 && random.chance(0.55)) this.wish(server, 'backed', this.unsold.shift()!, 1)
      else this.offer(server)
      return
    }
    const place = random.pick(this.stock)
    const kind = random.pick(['deposit', 'deposit', 'backed', 'try', 'optimistic'] as const)
    if (run.hosts(server.number, place) && !(kind === 'optimistic' && run.options.backedOnly))
      this.wish(server, kind, { place, item: random.pick(run.items) }, random.integer(1, 20))
  }

  buyAll(server: Host): void {
    for (const lot of this.unsold.splice(0)) this.wish(server, 'backed', lot, 1)
  }

  private wish(server: Host, kind: Kind, { item, place }: Lot, amount: number): void {
    const { run } = this
    // A disposable server withdraws only for sessions.
    if (kind !== 'deposit' && isDisposable(run, server.number)) return
    const by = `wish-${run.named.size}`
    const common = { server, kind, item, place, target: place, by, operationId: undefined }
    ask(run, wishOf(run, { ...common, amount: BigInt(amount), draw: this.random.fork(by) }))
  }

  offer(server: Host): void {
    const { random, run } = this
    const name = `unique_${this.uniques++}`
    const given = random.chance(this.largeShare) ? book(random.fork(name), name) : `sim:${name}`
    const item = prepareItem(given).key
    const place = { storage: random.pick(LOTS), world: undefined }
    const deposit = { kind: 'deposit', ...place, item, given, amount: 1n } as const
    run.cluster.within(server, (node) => perform(run, server, node, deposit, random.fork(name)))
    this.unsold.push({ place, item })
  }

  private async work(): Promise<void> {
    const { operator, random, run } = this
    const hasWorld = run.places.some(({ world }) => world !== undefined)
    while (!this.isOver) {
      const server = this.pick(run.cluster.servers, random)
      if (server && hasWorld && server !== operator.steady && random.chance(WORLD_MOVE_SHARE))
        attempt(run, server, 'move', ({ worlds }) => moveWorld(worlds, MOVING_WORLD, random), WORLD_REFUSALS)
      else if (server) this.operate(server)
      await operator.pass((random.uniform() * 2_000) / run.options.operationsPerSecond)
    }
  }

  private async travel(traveller: Traveller, random: SeededRandom): Promise<void> {
    const { operator, run } = this
    for (let number = 0; !this.isOver; number++) {
      const mayPlayOn = ({ number }: Host) =>
        traveller.takeOverAfterMs !== undefined || !isDisposable(run, number)
      const server = this.pick([...this.withSessions].filter(mayPlayOn), random)
      if (server) {
        const visit = new Visit(run, traveller, server, STORE, random.fork(number))
        visit.begin(Number.POSITIVE_INFINITY)
        await operator.pass(random.integer(STAY_MS.least, STAY_MS.most))
        visit.leave()
      }
      await operator.pass(random.integer(OFFLINE_MS.least, OFFLINE_MS.most))
    }
  }

  private async trade(random: SeededRandom): Promise<void> {
    const traders = new Traders(this.run, random, this.operator)
    while (!this.isOver) {
      const server = this.pick([...this.withSessions], random)
      if (server) await traders.meet(server)
      await this.operator.pass(random.integer(0, OFFLINE_MS.least))
    }
    await traders.meetInCalm()
  }

  private pick(servers: readonly Host[], random: SeededRandom): Host | undefined {
    const free = this.isPaused ? [] : servers.filter((server) => this.operator.isFree(server))
    return free.length > 0 ? random.pick(free) : undefined
  }
}
