import type { Logger, MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing.js'

export const PERMANENT = ['s1', 's2', 's3', 's4', 's5']
const KEEPERS = ['s1', 's2']
const PORT = 7001

const ignore = () => undefined
/** Failed saves and absent peers are the subject here, and would otherwise become warnings of the process. */
const SILENT: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }

/**
 * A network `with` the options has two keepers, members and take-over, and one `without` has none of them. `equal` servers have take-over,
 * and neither a kind nor a role.
 */
export const SIDES = ['without', 'with', 'equal'] as const
export type Side = (typeof SIDES)[number]

export interface Layout {
  /** The servers that run from the beginning. */
  readonly permanent: readonly string[]
  /** The servers that are expected to be off, and that a planned network therefore keeps from voting. */
  readonly members: readonly string[]
  /** The servers that a planned network makes disposable, and never retires by hand. */
  readonly disposable?: readonly string[]
  /** The permanent servers that have no game. If there are any, they are the keepers. */
  readonly gameless?: readonly string[]
  readonly preloadOnTake?: boolean
}

/** The game servers of one run, as their operator and the players' proxy see them. */
export class Servers {
  readonly mesh: TestMesh
  /** The servers that accept players. */
  readonly up = new Map<string, MeshNode>()
  readonly cutFromStore = new Set<string>()
  /** The servers that have crashed, until they start again. */
  readonly crashed = new Set<string>()
  onStarted: ((node: MeshNode) => void) | undefined
  /** The servers that are off, and will return with their disks. */
  private readonly away = new Set<string>()
  /** The servers that have been destroyed, and are not yet retired. */
  private readonly destroyed: string[] = []

  constructor(
    seed: number,
    private readonly side: Side,
    private readonly layout: Layout,
  ) {
    this.mesh = new TestMesh({ seed })
  }

  /** Whether the network has keepers and take-over, and lets temporary servers depart. */
  get hasOptions(): boolean {
    return this.side !== 'without'
  }

  node(name: string): MeshNode {
    const node = this.up.get(name)
    if (!node) throw new Error(`server ${name} is not running`)
    return node
  }

  /** The servers to which a proxy sends players, if it asks them whether their disks let them be ready. */
  get ready(): [string, MeshNode][] {
    return [...this.up].filter(([, node]) => {
      const { condition, hangsAlone, isAside, isLow } = coreOf(node).disk.health
      return !(condition === 'full' || hangsAlone || isAside || isLow)
    })
  }

  async start(name: string): Promise<void> {
    const { gameless, members, permanent, preloadOnTake = true } = this.layout
    const peers = permanent.filter((other) => other !== name).map((other) => `ws://${other}:${PORT}`)
    const node = await this.mesh.start(name, {
      listen: { host: name, port: PORT },
      logger: SILENT,
      ...(this.away.delete(name) && { peers }),
      preloadOnTake,
      ...(this.side !== 'equal' && { keeper: this.hasOptions && (gameless ?? KEEPERS).includes(name) }),
      ...(this.side === 'with' && members.includes(name) && { role: 'member' }),
      ...(this.isDisposable(name) && { disposable: true }),
    })
    this.crashed.delete(name)
    this.onStarted?.(node)
    if (!gameless?.includes(name)) this.up.set(name, node)
  }

  async stop(name: string, { depart = false } = {}): Promise<void> {
    const node = this.node(name)
    this.up.delete(name)
    if (!depart) this.away.add(name)
    await this.mesh.passUntil(node.stop({ depart }))
  }

  crash(name: string, { forGood = false } = {}): void {
    this.mesh.crash(name)
    this.crashed.add(name)
    this.up.delete(name)
    if (!forGood) this.away.add(name)
    else if (!this.isDisposable(name)) this.destroyed.push(name)
  }

  private isDisposable(name: string): boolean {
    return this.hasOptions && this.layout.disposable?.includes(name) === true
  }

  split(minority: readonly string[]): void {
    for (const one of minority)
      for (const other of this.up.keys()) if (!minority.includes(other)) this.mesh.cut(one, other)
  }

  /** Does what the operator would do afterwards, so that every item can be counted. */
  async repair(): Promise<void> {
    this.mesh.heal()
    this.cutFromStore.clear()
    for (const name of [...this.away]) await this.start(name)
    await this.mesh.pass(15_000)
    if (this.destroyed.length === 0) return
    await this.retireDestroyed()
    await this.mesh.pass(10_000)
  }

  retireDestroyed(): Promise<void> {
    return this.mesh.passUntil(this.node('s1').members.retire(this.destroyed.splice(0)))
  }
}
