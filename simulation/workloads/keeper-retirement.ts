import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { type Run, textOf } from '../run/run.js'
import { comeAbout } from './come-about.js'
import { hasCode } from './counters.js'
import { cutBetween } from './cut-between.js'
import { restartWhenRetired } from './membership.js'
import { REFUSALS } from './operator-of-keys.js'
import type { Workload } from './workload.js'

const VAULTS = Array.from({ length: 6 }, (_, number) => `kept-${number}`)
const ITEM = 'sim:kept'
const STOCK = 1_000n
/** The Raft group has its voters, and idle rights have reached the keeper, within this time. */
const WARM_UP_MS = 12_000
const RETRY_MS = 1_000
const BORROW_MS = 1_000
const FREED_WITHIN_MS = 30_000
const SHORTAGES = new Set(['INSUFFICIENT_QUANTITY', 'INSUFFICIENT_RIGHTS', 'NOT_RUNNING', 'NOT_LOADED'])

/** What the game server on the keeper's side does. */
const COMPANIES = ['none', 'stays', 'joins', 'departs'] as const

/**
 * A keeper on which nobody plays crashes or is cut off, and the operator retires it. Meanwhile a game server on its side
 * plays on, joins or departs. The games' items must add up exactly, although the keeper's disk is lost (P7).
 */
export const keeperRetirement: Workload = {
  name: 'keeper-retirement',
  finishMs: FREED_WITHIN_MS + 5_000,
  begin(run) {
    const story = new KeeperRetirement(run, run.cluster.kernel.random.fork('keeper-retirement'))
    stories.set(run, story)
    void story.play()
  },
  finish: (run) => stories.get(run)!.count(),
}

const stories = new WeakMap<Run, KeeperRetirement>()

export class KeeperRetirement {
  /** What each vault must hold, by the games' own books. */
  private readonly books = new Map(VAULTS.map((vault) => [vault, 0n]))
  private readonly games: readonly Server<MeshNode>[]
  private readonly companion: Server<MeshNode>
  private readonly keeper: Server<MeshNode>
  private readonly company: (typeof COMPANIES)[number]
  private readonly crashes: boolean
  private readonly untilUs: number

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
  ) {
    const { members, options } = run
    this.games = members.slice(0, -2)
    this.companion = members.at(-2)!
    this.keeper = members.at(-1)!
    // Any eight seeds in a row try every combination.
    this.company = COMPANIES[options.seed % COMPANIES.length]!
    this.crashes = Math.floor(options.seed / COMPANIES.length) % 2 === 0
    this.untilUs = run.nowUs + options.safetyMs * 1_000
  }

  async play(): Promise<void> {
    const { companion, company, games, keeper, random, run } = this
    run.onRunning((server, node) => restartWhenRetired(run, server, node))
    companion.heldDown = company === 'joins'
    await this.pass(WARM_UP_MS / 2)
    for (const vault of VAULTS) await this.move(random.pick(games), vault, STOCK)
    await this.pass(WARM_UP_MS / 2)

    const side = company === 'none' ? [keeper] : [keeper, companion]
    let departure: Promise<void> | undefined
    // A departure needs a majority, so only one that began before the cut gets anywhere.
    if (company === 'departs' && random.chance(0.8)) {
      await this.trade([companion], 4)
      departure = this.depart()
      await this.pass(random.delay(run.options.network.maxLatencyUs / 100, 2_000))
    }
    const heal = cutBetween(
      run,
      side,
      run.members.filter((server) => !side.includes(server)),
    )
    companion.heldDown = false
    if (company === 'joins') companion.start()
    await this.pass(random.integer(0, 4_000))
    await this.trade(departure ? games : [...games, companion, companion], 10)
    if (company === 'departs') departure ??= this.depart()
    if (this.crashes) keeper.losePower()

    const isRetired = this.retire()
    await Promise.race([isRetired, this.pass(15_000)])
    await this.pass(random.pick([0, 8_000]))
    for (const vault of VAULTS.slice(0, 3)) await this.empty(games[0]!, vault)
    await departure
    // What only the keeper holds may reach the others through its company, or never.
    if (!this.crashes && random.chance(0.5)) keeper.losePower()
    heal()
    companion.start()
    await Promise.race([isRetired, this.pass(10_000)])
    keeper.start()
  }

  /** Every vault holds what the books say, and a game server can have all of it. */
  count(): void {
    const { books, run } = this
    for (const [vault, due] of books) {
      run.checked('P7')
      const found = run.members[0]!.node!.storage(vault).visible(ITEM)
      if (found !== due) run.fail('P7', `${vault} holds ${found} instead of ${due}; ${this.told}`, 0)
    }
    void (async () => {
      const untilUs = run.nowUs + FREED_WITHIN_MS * 1_000
      while (this.lockedVault() && run.nowUs < untilUs) {
        await this.empty(this.games[0]!, this.lockedVault()!)
        await this.pass(RETRY_MS / 10)
      }
    })()
    comeAbout(run, 'P7', 'the rights of a retired keeper are not free', FREED_WITHIN_MS, () => {
      const vault = this.lockedVault()
      return vault && `${vault} is out of reach; ${this.told}`
    })
  }

  /**
   * The operator's rule: every game server that has been started is a known member. A retirement waits for the report of
   * each member, but cannot wait for a server that only the keeper has met.
   */
  mayRetire(at: MeshNode): boolean {
    const known = at.members.list().map(({ serverId }) => serverId)
    return this.company !== 'joins' || known.includes(this.companion.name)
  }

  private get told(): string {
    return `the keeper ${this.crashes ? 'crashed' : 'was cut off'}, and its company: ${this.company}`
  }

  private lockedVault(): string | undefined {
    return VAULTS.find((vault) => this.books.get(vault)! > 0n)
  }

  private async retire(): Promise<void> {
    const { games, keeper, run } = this
    const { generation } = keeper
    while (run.nowUs < this.untilUs && keeper.generation === generation) {
      await this.pass(RETRY_MS)
      const at = this.random.pick(games)
      if (!at.node || !this.mayRetire(at.node)) continue
      if (await this.call(at, 'retire', REFUSALS, (node) => node.members.retire([keeper.name]))) return
    }
  }

  /** The process ends with its node. Its directory stays, since it may not have left. */
  private async depart(): Promise<void> {
    const { companion } = this
    if (await this.call(companion, 'leave', REFUSALS, (node) => node.stop({ depart: true }))) companion.kill()
  }

  private async trade(servers: readonly Server<MeshNode>[], moves: number): Promise<void> {
    const { random } = this
    for (let move = 0; move < moves; move++) {
      const amount = BigInt(random.integer(1, 64))
      await this.move(random.pick(servers), random.pick(VAULTS), random.chance(0.7) ? -amount : amount)
    }
  }

  private async empty(server: Server<MeshNode>, vault: string): Promise<void> {
    const shown = server.node?.storage(vault).visible(ITEM) ?? 0n
    if (shown > 0n) await this.move(server, vault, -shown)
  }

  /** Deposits or, with a negative amount, makes a backed withdrawal, which is final. */
  private async move(server: Server<MeshNode>, vault: string, amount: bigint): Promise<void> {
    const isMoved = await this.call(server, `a move in ${vault}`, SHORTAGES, async (node) => {
      const storage = node.storage(vault)
      const receipt =
        amount > 0n
          ? storage.deposit(ITEM, amount)
          : await storage.withdraw(ITEM, -amount, { mode: 'backed', timeoutMs: BORROW_MS })
      await receipt.durable
    })
    if (!isMoved) return
    const left = this.books.get(vault)! + amount
    this.books.set(vault, left)
    if (left < 0n)
      this.run.fail('P7', `${vault} has handed out ${-left} too many; ${this.told}`, server.number)
  }

  /** Resolves to false if the server is down or refuses. */
  private call(
    server: Server<MeshNode>,
    what: string,
    refusals: ReadonlySet<string>,
    act: (node: MeshNode) => Promise<unknown>,
  ): Promise<boolean> {
    const { run } = this
    return new Promise((resolve) => {
      if (!server.node) resolve(false)
      run.cluster.within(server, (node) =>
        run.ask(server, what, act(node), (error) => {
          if (error !== undefined && !hasCode(error, refusals))
            run.fail('O2', `${what}: ${textOf(error)}`, server.number)
          resolve(error === undefined)
        }),
      )
    })
  }

  private pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.run.cluster.after(ms, resolve))
  }
}
