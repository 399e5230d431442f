import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Host, Operator } from '../ageing/operator.js'
import { contentsOf, type Market, type Player, Visit } from './visit.js'

const PLAYERS = 4
const KIT_ITEMS = 4
const STAY_MS = { least: 1_000, most: 5_000 } as const
const LOOK_MS = 250
const ON_LASTING_SHARE = 0.2

/** The players, who roam mostly over the disposable servers, and the count of their items. */
export class Players {
  private readonly players: readonly Player[]
  private isResting = true
  private roaming: Promise<unknown> = Promise.resolve()

  constructor(
    private readonly market: Market,
    private readonly random: SeededRandom,
    private readonly operator: Operator,
  ) {
    this.players = Array.from({ length: PLAYERS }, (_, number) => {
      const items = Array.from({ length: KIT_ITEMS }, (_, item) => [`sim:relic_${number}_${item}`, 1])
      return { name: `player-${number}`, kit: Object.fromEntries(items), stored: undefined }
    })
  }

  play(pods: readonly Host[]): void {
    this.isResting = false
    this.roaming = Promise.all(this.players.map((player) => this.roam(player, pods)))
  }

  async rest(): Promise<void> {
    this.isResting = true
    await this.roaming
    for (const visit of this.market.visits) visit.leave()
  }

  /** Has every player log in and out on a lasting server, until no save waits for a reconciliation. */
  async settle(servers: readonly Host[]): Promise<void> {
    const last = new Map<Player, Visit>()
    await this.operator.until('F12', () => {
      const staying = this.players.filter((player) => !last.get(player)?.hasLeft)
      for (const player of staying.filter((each) => !last.get(each)?.isActive))
        last.set(player, this.visit(player, this.random.pick(servers), true))
      return staying[0] && `${staying[0].name} cannot log in and out`
    })
  }

  /** Every item exists once, whatever the disposable servers have left unsaved. */
  miscount(node: MeshNode): string | undefined {
    const stocks = this.market.run.places.flatMap((place) => [
      ...this.market.run.storage(node, place).visibleItems(),
    ])
    const amounts = stocks.map(({ item, quantity }): [string, number] => [item, Number(quantity)])
    for (const { name, stored } of this.players) {
      const { debts, items } = contentsOf(name, stored!.state)
      amounts.push(...Object.entries(items))
      for (const { amount, text } of debts) amounts.push([text, Number(amount)])
    }
    for (const item of this.players.flatMap(({ kit }) => Object.keys(kit))) {
      const count = amounts.reduce((sum, [each, amount]) => sum + (each === item ? amount : 0), 0)
      if (count !== 1) return `there are ${count} of ${item}`
    }
    return undefined
  }

  private async roam(player: Player, pods: readonly Host[]): Promise<void> {
    const { market, operator, random } = this
    while (!this.isResting) {
      const servers = random.chance(ON_LASTING_SHARE) ? market.run.members : pods
      const visit = this.visit(player, random.pick(servers), false)
      const untilUs = market.run.nowUs + random.integer(STAY_MS.least, STAY_MS.most) * 1_000
      do await operator.pass(LOOK_MS)
      while (visit.isActive && market.run.nowUs < untilUs && !this.isResting)
      // Without a logout, the next server has to end the session.
      if (random.chance(0.5)) visit.leave()
    }
  }

  private visit(player: Player, server: Host, isLeaving: boolean): Visit {
    const { market, random } = this
    return new Visit(market, player, server, random.fork(market.visits.length), isLeaving)
  }
}
