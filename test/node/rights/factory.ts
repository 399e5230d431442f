import type { MeshNode, MeshNodeOptions, Storage } from '../../../src/index.js'
import type { TestMesh } from '../../../src/testing/test-mesh.js'

export const ORE = 'minecraft:iron_ore'
export const COAL = 'minecraft:coal'
const TICK_MS = 250

/** A machine that works off `perSecond` from a buffer of five seconds. */
export class Furnace {
  held = 0
  got = 0
  isBlocked = false

  constructor(readonly perSecond = 20) {}

  get space(): number {
    return this.isBlocked ? 0 : Math.floor(5 * this.perSecond - this.held)
  }

  add(amount: number | bigint): number {
    this.held += Number(amount)
    this.got += Number(amount)
    return Number(amount)
  }

  work(): void {
    this.held = Math.max(0, this.held - (this.perSecond * TICK_MS) / 1_000)
  }
}

/** Servers that share the storage `pool`, and whatever runs on them four times a second. */
export class Factory {
  private readonly jobs: ((tick: number) => unknown)[] = []
  private ticks = 0
  private places = 0
  private anchor: string | undefined

  private constructor(
    readonly mesh: TestMesh,
    readonly nodes: readonly MeshNode[],
  ) {}

  static async of(
    mesh: TestMesh,
    servers: number,
    options: Partial<MeshNodeOptions>[] = [],
  ): Promise<Factory> {
    const nodes = []
    for (let server = 0; server < servers; server++)
      nodes.push(await mesh.start(`s${server}`, options[server]))
    await mesh.pass(2_000)
    return new Factory(mesh, nodes)
  }

  pool(server: number): Storage {
    return this.nodes[server]!.storage('pool')
  }

  /** Returns the function that ends the job. */
  every(seconds: number, job: () => unknown): () => void {
    const run = (tick: number) => tick % ((seconds * 1_000) / TICK_MS) === 0 && job()
    this.jobs.push(run)
    return () => void this.jobs.splice(this.jobs.indexOf(run), 1)
  }

  mine(server: number, amount: number, seconds = 1, item = ORE): () => void {
    return this.every(seconds, () => this.pool(server).deposit(item, amount))
  }

  async hopper(server: number, furnace = new Furnace(), leaveInStorage?: number): Promise<Furnace> {
    const { mesh, nodes } = this
    const anchor = await this.poolAnchor()
    const place = this.nextPlace()
    const transfer = {
      ...place,
      anchor,
      items: [ORE],
      rate: 2 * furnace.perSecond,
      ...(leaveInStorage && { leaveInStorage }),
    }
    await mesh.passUntil(nodes[0]!.containerTransfers.create({ ...transfer, direction: 'output' }))
    const container = {
      contents: () => (furnace.held >= 1 ? [{ item: ORE, amount: Math.floor(furnace.held) }] : []),
      spaceFor: () => furnace.space,
      insert: (_: unknown, most: number) => furnace.add(Math.min(most, furnace.space)),
      extract: () => 0,
    }
    nodes[server]!.containers.attach(container, { ...place, scope: null })
    this.every(0.25, () => furnace.work())
    return furnace
  }

  /** A furnace that the game's own loop fills. */
  loop(
    server: number,
    fill: (pool: Storage, furnace: Furnace, machine: string) => unknown,
    furnace = new Furnace(),
  ): Furnace {
    const machine = `furnace:${this.places++}`
    this.every(0.25, () => {
      furnace.work()
      if (furnace.space > 0) fill(this.pool(server), furnace, machine)
    })
    return furnace
  }

  /** A transfer from the pool into a storage of its own, whose content counts as `got`. */
  async transfer(): Promise<{ readonly got: number }> {
    const [node] = this.nodes
    const storage = `target-${this.places}`
    const source = await this.poolAnchor()
    const target = await this.mesh.passUntil(node!.anchors.create({ storage, ...this.nextPlace() }))
    await this.mesh.passUntil(node!.transfers.create({ from: source, to: target.id, items: [ORE], rate: 20 }))
    return {
      get got() {
        return Number(node!.storage(storage).quantity(ORE))
      },
    }
  }

  async run(seconds: number): Promise<void> {
    for (let left = (seconds * 1_000) / TICK_MS; left > 0; left--) {
      for (const job of [...this.jobs]) job(this.ticks)
      this.ticks += 1
      await this.mesh.pass(TICK_MS)
    }
  }

  /** What each machine gets in that time. */
  async gains(machines: readonly { readonly got: number }[], seconds: number): Promise<number[]> {
    const before = machines.map(({ got }) => got)
    await this.run(seconds)
    return machines.map(({ got }, place) => got - before[place]!)
  }

  private async poolAnchor(): Promise<string> {
    this.anchor ??= (
      await this.mesh.passUntil(this.nodes[0]!.anchors.create({ storage: 'pool', ...this.nextPlace() }))
    ).id
    return this.anchor
  }

  private nextPlace() {
    return { world: 'w', position: { x: this.places++, y: 0, z: 0 } }
  }
}

export function byTake(pool: Storage, furnace: Furnace, machine: string): unknown {
  return pool.take(ORE, furnace.space, { machine, timeoutMs: 200 }).then(({ amount }) => furnace.add(amount))
}

export function byExtract(pool: Storage, furnace: Furnace, machine?: string): void {
  using transaction = pool.transaction({ machine })
  furnace.add(transaction.extract(ORE, furnace.space))
  transaction.commit()
}

export function inBatchesOf(batch: number) {
  return (pool: Storage, furnace: Furnace, machine: string) =>
    furnace.space >= batch && pool.tryWithdraw(ORE, batch, { machine }) && furnace.add(batch)
}

/** Takes all of its ingredients or none, and counts the first. */
export function byRecipe(recipe: Record<string, number>) {
  return (pool: Storage, furnace: Furnace, machine: string) => {
    const steps = Object.entries(recipe)
    if (furnace.space < steps[0]![1]) return
    using transaction = pool.transaction({ machine })
    if (!steps.every(([item, amount]) => transaction.extract(item, amount) === BigInt(amount))) return
    transaction.commit()
    furnace.add(steps[0]![1])
  }
}

/** Whether each amount is within that part of the expected one. */
export function areNear(amounts: readonly number[], expected: readonly number[], part = 0.1): boolean {
  const isNear = (amount: number, place: number) =>
    Math.abs(amount - expected[place]!) <= part * expected[place]!
  return amounts.length === expected.length && amounts.every(isNear)
}
