import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { partitionOfWorld, SHARED_PARTITION } from '../../src/durable/commit/partitions.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { parseSaveMark } from '../../src/saves/core/save-mark.js'
import { type Buyer, faultOfBuyer, SHOP } from '../checkers/ids-follow-saves.js'
import type { Server } from '../cluster/server.js'
import { MemorySave } from '../run/memory-save.js'
import type { Run } from '../run/run.js'
import { attempt } from './attempt.js'
import { comeAbout } from './come-about.js'
import { Hunt } from './hunt.js'
import { Shopping } from './shopping.js'
import type { Workload } from './workload.js'

const LOOK_EVERY_MS = 200
const STAY_MS = { least: 200, most: 3_000 } as const
const TAKES_PER_SECOND = 1
/** In a healed mesh, every save can be opened and closed, and a false report is withdrawn, within this time. */
export const SETTLED_WITHIN_MS = 45_000

const mallsOfRuns = new WeakMap<Run, Mall>()

/**
 * Buyers move between servers and place numbered orders under operation ids. A crash takes a buyer back to the last
 * save, so the next server is asked for the same ids again (U3).
 */
export const repeatedIds: Workload = {
  name: 'repeated-ids',
  finishMs: SETTLED_WITHIN_MS + 5_000,
  begin(run) {
    const mall = new Mall(run)
    mallsOfRuns.set(run, mall)
    new MissedUndoHunt(run, mall).begin()
  },
  finish: (run) => mallsOfRuns.get(run)!.close(),
}

/** Cuts one host off from the others, crashes the server of a buyer, and draws the buyers to the host that misses the undo. */
class MissedUndoHunt extends Hunt {
  constructor(
    run: Run,
    private readonly mall: Mall,
  ) {
    super(run, 'missed-undo')
  }

  protected play(draw: SeededRandom): void {
    const { mall, run } = this
    mall.popular = undefined
    this.after(draw.integer(1_000, 3_000), () => {
      const buyer = draw.pick(mall.buyers)
      const owner = mall.serverOf(buyer)
      const hosts = run.cluster.servers.filter(({ number }) =>
        run.hosts(number, { storage: SHOP, world: buyer.world }),
      )
      const stale = draw.pick(hosts)
      if (!owner || owner === stale) {
        this.endRound()
        return
      }
      for (const host of hosts) if (host !== stale) this.cutApart(stale, host)
      mall.popular = stale
      owner.kill()
      owner.start()
      this.after(draw.integer(5_000, 12_000), () => this.endRound())
    })
  }
}

/** The buyers of a run, and their logins. */
export class Mall {
  readonly buyers: readonly Buyer[]
  /** Servers that admit no buyers. */
  readonly closed = new Set<Server<MeshNode>>()
  /** The server that half of all logins go to. */
  popular: Server<MeshNode> | undefined
  private readonly logins = new Map<Buyer, Shopping>()
  private readonly random: SeededRandom
  private readonly untilUs: number
  private count = 0

  constructor(private readonly run: Run) {
    const { cluster, options } = run
    this.random = cluster.kernel.random.fork('buyers')
    this.untilUs = run.nowUs + options.safetyMs * 1_000
    this.buyers = Array.from({ length: this.random.integer(2, 4) }, (_, number) => ({
      name: `buyer${number}`,
      item: `sim:bought_${number}`,
      world: this.random.pick(options.places).world,
      save: new MemorySave(),
      attempted: 0,
      taken: { least: 0n, most: 0n },
    }))
    for (const buyer of this.buyers) this.travel(buyer, 0)
    this.takeSome()
  }

  /** Logs every buyer in and out once more, which reconciles whatever save is stored, and then checks the outcome. */
  close(): void {
    const { buyers, logins, run } = this
    const last = new Set<Shopping>()
    this.closed.clear()
    comeAbout(run, 'U3', 'ids that agree with the saves', SETTLED_WITHIN_MS, () => {
      const staying = buyers.filter((buyer) => !(last.has(logins.get(buyer)!) && logins.get(buyer)!.hasLeft))
      for (const buyer of staying) if (!logins.get(buyer)?.isActive) last.add(this.logIn(buyer))
      if (staying.length > 0) return `${staying[0]!.name} cannot log in and out`
      run.checked('U3')
      const nodes = run.cluster.servers.flatMap(({ node }) => node ?? [])
      return buyers.flatMap((buyer) => nodes.flatMap((node) => faultOfBuyer(buyer, node) ?? []))[0]
    })
  }

  /** The server on which a buyer is playing, if any. */
  serverOf(buyer: Buyer): Server<MeshNode> | undefined {
    const login = this.logins.get(buyer)
    return login?.isActive && !login.isOpening ? login.server : undefined
  }

  /** Whether a buyer is on the server, or has a save that no other server can load without it. */
  needs(server: Server<MeshNode>): boolean {
    return this.buyers.some((buyer) => {
      const login = this.logins.get(buyer)
      const mark = parseSaveMark(buyer.save.stored?.mark)
      return (login?.server === server && login.isActive) || (mark?.owner === server.name && !mark.isClean)
    })
  }

  private travel(buyer: Buyer, leavesAtUs: number): void {
    const { random, run } = this
    const login = this.logins.get(buyer)
    const isDue = run.nowUs >= leavesAtUs || !login?.isActive
    if (run.over || run.nowUs > this.untilUs) return
    let nextUs = leavesAtUs
    if (isDue && !login?.isOpening) {
      // Without a logout, the next server has to fence the session.
      if (random.chance(0.5)) login?.leave()
      this.logIn(buyer)
      nextUs = run.nowUs + random.integer(STAY_MS.least, STAY_MS.most) * 1_000
    }
    run.cluster.after(LOOK_EVERY_MS, () => this.travel(buyer, nextUs))
  }

  private logIn(buyer: Buyer): Shopping {
    const { closed, popular, random, run } = this
    const open = run.cluster.servers.filter((each) => !closed.has(each))
    const server =
      popular && random.chance(0.5) ? popular : random.pick(open.length > 0 ? open : run.cluster.servers)
    const login = new Shopping(run, buyer, server, random.fork(this.count++), this.untilUs)
    this.logins.set(buyer, login)
    return login
  }

  /** Others take items, so that some deposits cannot be undone and some withdrawals are compensated. */
  private takeSome(): void {
    const { random, run } = this
    if (run.over || run.nowUs > this.untilUs) return
    run.cluster.after((2_000 / TAKES_PER_SECOND) * random.uniform(), () => this.takeSome())
    const buyer = random.pick(this.buyers)
    const { item, taken, world } = buyer
    // Only a provisional withdrawal gets at a deposit that is not saved yet.
    const beside = random.chance(0.5) ? this.serverOf(buyer) : undefined
    const server = beside ?? random.pick(run.cluster.servers)
    if (this.closed.has(server) || !run.hosts(server.number, { storage: SHOP, world })) return
    attempt(run, server, `take ${item}`, async (node) => {
      const shop = node.storage(SHOP, world === undefined ? {} : { world })
      const all = shop.visible(item)
      const withdrawal =
        beside && all > 0n
          ? shop.withdrawNow(item, all, { mode: 'optimistic' })
          : shop.takeHeld(item, 1_000, {})
      // A crash may lose the withdrawal until it is durable.
      taken.most += withdrawal.amount
      await withdrawal.durable
      if ((await withdrawal.settled) !== 'confirmed') return
      taken.least += withdrawal.amount
      this.unlessLostWithDisk(server, node, buyer, withdrawal.amount)
    })
  }

  /** A take outside a session waits for no peer. It is lost with its disk if no other server holds it, as the limits say. */
  private unlessLostWithDisk(
    server: Server<MeshNode>,
    node: MeshNode,
    { taken, world }: Buyer,
    amount: bigint,
  ): void {
    const { run } = this
    const name = world === undefined ? SHARED_PARTITION : partitionOfWorld(world)
    const partition = coreOf(node).partition(name)!
    const { replica } = partition.ownReplica
    const number = partition.known(replica)
    const holdsIt = (other: Server<MeshNode>) =>
      other !== server && other.node && (coreOf(other.node).partition(name)?.known(replica) ?? 0) >= number
    let isExcused = false
    run.onLostDisk((lost) => {
      if (lost !== server || run.cluster.servers.some(holdsIt)) return
      isExcused = true
      taken.least -= amount
    })
    // What a peer that was down has on its disk shows only at its next start.
    run.onRunning((started) => {
      if (!isExcused || !holdsIt(started)) return
      isExcused = false
      taken.least += amount
    })
  }
}
