import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshLedger } from '../../src/history/mesh-ledger.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { Rollbacks } from '../../src/node/rollback/rollbacks.js'
import {
  checkHistoryWhole,
  checkShownOnce,
  checkTheftsReversed,
  THEFT_AMOUNT,
  type Theft,
} from '../checkers/history-whole.js'
import { HONEST_AMOUNT, LOOT } from '../checkers/reversed-once.js'
import { VOTERS } from '../run/for-ageing.js'
import { guestsOf } from '../run/guests.js'
import type { Run } from '../run/run.js'
import { calm } from './ageing/calm.js'
import { type Host, Operator } from './ageing/operator.js'
import { attempt } from './attempt.js'
import { cutBetween } from './cut-between.js'
import type { Workload } from './workload.js'

const CHEATER = { by: 'player:steve' }
const SEARCH = { ...CHEATER, limit: 2_000, timeoutMs: 2_000 }
const LIMIT = { timeoutMs: 2_000 }
const ROUNDS = 2
const TROUBLES = [
  'none',
  'keeper crashes',
  'zone crashes',
  'zone is cut off',
  'zone is cut from a keeper',
] as const

const stories = new WeakMap<Run, Zones>()

/** A cheater plays on zones that leave or are lost, and whose names return. Operators search and roll back meanwhile (G4, G5). */
export const histories: Workload = {
  name: 'histories',
  begin(run) {
    const zones = new Zones(run, run.cluster.kernel.random.fork('histories'))
    stories.set(run, zones)
    void zones.play()
  },
  hasEnded: (run) => stories.get(run)!.hasEnded,
}

class Zones {
  hasEnded = false
  private readonly operator: Operator
  private readonly thefts: Theft[] = []
  /** The storages whose thefts lay in a damage when a rollback began. Its plan stands for those lines all the same. */
  private readonly unreadable = new Set<string>()

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
  ) {
    this.operator = new Operator(run, random.fork('operator'), run.members[0]!)
  }

  async play(): Promise<void> {
    const { operator, run, thefts } = this
    await Promise.all(run.members.map((server) => operator.start(server)))
    await operator.until('C2', () =>
      run.members.every(({ node }) => coreOf(node!).strong.voters.length === VOTERS)
        ? undefined
        : 'the group lacks voters',
    )
    for (let round = 0; round < ROUNDS; round++) await this.round(guestsOf(run))
    const answer = await operator.call(operator.steady, 'the last rollback', async (node) => {
      const shown = checkHistoryWhole(run, node, thefts, await node.ledger.search(SEARCH))
      const due = new Set([...shown].filter((storage) => !this.unreadable.has(storage)))
      await rollBack(node)
      checkTheftsReversed(run, node, thefts, due)
    })
    if (answer instanceof Error) run.fail('G5', `the last rollback fails: ${answer.message}`, undefined)
    this.hasEnded = true
  }

  private async round(zones: readonly Host[]): Promise<void> {
    const { operator, random, run } = this
    await Promise.all(zones.map((zone) => operator.start(zone)))
    await Promise.all(zones.map((zone) => operator.awaitKnown(zone)))
    await Promise.all([this.cheat(zones, 12), this.trouble(random.pick(zones)), this.investigate()])
    for (const zone of zones) {
      const { length } = this.thefts
      await this.cheat([zone], 3)
      if (random.chance(0.5)) {
        await operator.depart(zone)
        for (const theft of this.thefts.slice(length)) theft.mustBeKept = true
      } else {
        const { replica } = coreOf(zone.node!).durableState.incarnation
        operator.wipe(zone)
        await operator.retire(zone, replica, run.members)
      }
      await this.investigate()
    }
    await calm(run, operator, run.members)
  }

  private async cheat(zones: readonly Host[], times: number): Promise<void> {
    const { operator, random, run, thefts } = this
    for (let count = 0; count < times; count++) {
      await operator.pass(random.integer(0, 600))
      const zone = random.pick(zones)
      attempt(run, zone, 'a theft', async (node) => {
        const storage = node.storage(`loot-${thefts.length}`)
        const timeMs = Math.floor(coreOf(node).environment.clock.wallMs())
        storage.deposit(LOOT, THEFT_AMOUNT, CHEATER)
        storage.deposit(LOOT, HONEST_AMOUNT, { by: 'player:alex' })
        thefts.push({ storage: storage.id, serverId: zone.name, timeMs, mustBeKept: false })
      })
    }
    await operator.pass(random.pick([0, 30, 700]))
  }

  private async trouble(zone: Host): Promise<void> {
    const { operator, random, run } = this
    const kind = random.pick(TROUBLES)
    // The last voter is always a keeper, and never the steady one.
    const keeper = run.members.at(-1)!
    await operator.pass(random.integer(0, 3_000))
    if (kind === 'none') return
    const crashed = kind === 'keeper crashes' ? keeper : kind === 'zone crashes' ? zone : undefined
    const heal = crashed
      ? undefined
      : cutBetween(run, [zone], kind === 'zone is cut off' ? run.members : [keeper])
    if (crashed) operator.crash(crashed)
    await operator.pass(random.integer(500, 4_000))
    heal?.()
    if (crashed) await operator.start(crashed)
    await calm(run, operator, [...run.members, ...guestsOf(run)])
  }

  /** Either command may fail while servers are away. */
  private async investigate(): Promise<void> {
    const { operator, random, run } = this
    await operator.pass(random.integer(0, 3_000))
    await operator.call(operator.steady, 'an investigation', async (node) => {
      const found = await node.ledger.search(SEARCH)
      checkShownOnce(run, found)
      if (!random.chance(0.5)) return
      const hidden = this.thefts.filter((theft) => isInDamage(theft, found))
      // A rollback that fails may have stored its plan.
      for (const { storage } of hidden) this.unreadable.add(storage)
      await rollBack(node)
    })
  }
}

function isInDamage({ serverId, timeMs }: Theft, { entries }: MeshLedger): boolean {
  return entries.some((entry) => {
    if (entry.type !== 'gap' || entry.reason !== 'damage' || entry.serverId !== serverId) return false
    return (entry.sinceMs ?? entry.timeMs) <= timeMs && timeMs <= entry.timeMs
  })
}

async function rollBack(node: MeshNode): Promise<void> {
  await (await new Rollbacks(node).draft(CHEATER, LIMIT)).run(LIMIT)
}
