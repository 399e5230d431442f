/** Connects a factory game, whose engine writes and rotates its own autosaves, to a storage through the game API. */

/** The part of the engine's state that concerns the storage. Every autosave contains it. */
export interface World {
  mark?: string
  position?: number
  /** What the factory has exported and the storage has yet to receive, by full item id. A negative count is a debt. */
  account: Record<string, number>
  /** The machines that import an item, by a name that stays the same. */
  importers: Record<string, { item: string; stock: number; capacity: number }>
}

export interface Autosave {
  readonly name: string
  readonly mark?: string | undefined
  readonly position?: number | undefined
}

export interface Engine {
  /** The running world. The engine never saves in the middle of a synchronous change. */
  readonly world: World
  /** The complete autosaves on disk, oldest first. */
  autosaves(): Promise<Autosave[]>
  /** Writes an autosave now, and resolves when it is on disk. */
  save(): Promise<void>
  load(name: string): Promise<void>
  /** Moves an autosave to a folder from which nobody loads. */
  setAside(name: string): Promise<void>
  nextTick(): Promise<void>
}

interface Result {
  readonly error?: { readonly message: string; readonly code: string; readonly indeterminate?: boolean }
  readonly pending?: true
  readonly ready?: boolean
  readonly mark?: string
  readonly position?: number
  readonly amount?: string
  readonly corrections?: readonly { readonly item: { readonly key: string }; readonly amount: string }[]
}

/** Sends one numbered request, and repeats it until it is answered. */
export type Send = (operations: object[]) => Promise<Result[]>

/** Call its methods one at a time. If one throws, stop the engine, and `start` it again. */
export class Factory {
  constructor(
    private readonly name: string,
    private readonly engine: Engine,
    private readonly send: Send,
  ) {}

  /** Goes back to an autosave, by default the newest. Without any, the engine's new world begins. */
  async start(chosen?: string): Promise<void> {
    const { engine } = this
    const names = (await engine.autosaves()).map(({ name }) => name)
    const index = chosen === undefined ? names.length - 1 : names.indexOf(chosen)
    if (chosen !== undefined && index < 0) throw new Error(`there is no autosave ${chosen}`)
    if (index >= 0) await engine.load(names[index]!)
    await this.open(names.slice(index + 1))
  }

  private async open(laterSaves: readonly string[]): Promise<void> {
    const { engine } = this
    const { world } = engine
    const save = { scope: { world: this.name }, mark: world.mark, position: world.position }
    // Withheld exports would arrive only when the oldest autosave has them.
    const open = { op: 'saves.open', ...save, withholdUnsaved: false }
    let session = await this.call(open)
    while (session.pending) session = await engine.nextTick().then(() => this.call(open))
    // The node has accepted the chosen autosave, and has undone the moves that the later ones contain.
    for (const name of laterSaves.toReversed()) await engine.setAside(name)
    const { mark, position } = session
    Object.assign(world, { mark, position })
    for (const { amount, item } of session.corrections!) add(world, item.key, Number(amount))
    if (session.ready) return

    // Moves are refused until a save with the new mark is confirmed, which gives up all saves without it.
    await engine.save()
    for (const save of await engine.autosaves()) if (save.mark !== mark) await engine.setAside(save.name)
    await this.call({ op: 'saves.confirm', session: mark, position })
  }

  /** Exports and imports in one request. Call it about once a second. */
  async exchange(): Promise<void> {
    const { world } = this.engine
    const common = { storage: 'pool', session: world.mark }
    const exports = Object.entries(world.account)
      .map(([item, amount]) => [requireFullId(item), Math.floor(amount)] as const)
      .filter(([, amount]) => amount > 0)
    const hungry = Object.entries(world.importers).filter(([, { capacity, stock }]) => capacity - stock >= 1)
    const results = await this.send([
      ...exports.map(([item, amount]) => ({ op: 'insert', ...common, item, amount })),
      ...hungry.map(([machine, { capacity, item, stock }]) => {
        return { op: 'take', ...common, item, amount: Math.floor(capacity - stock), machine, timeoutMs: 500 }
      }),
    ])
    const fatal = results.find(({ error }) => error?.indeterminate || error?.code === 'SCOPE_CLOSED')
    if (fatal) throw new Error(fatal.error!.message)

    // The results and their position go into the world in one step, so that no autosave has one without the other.
    const amounts = results.map(({ amount = '0' }) => Number(amount))
    for (const [item] of exports) add(world, item, -amounts.shift()!)
    for (const [, importer] of hungry) importer.stock += amounts.shift()!
    world.position = Math.max(world.position!, ...results.map(({ position = 0 }) => position))

    // A mistake in an item or a name would otherwise look like a shortage.
    const mistake = results.find(({ error }) => error?.code === 'INVALID_ARGUMENT')
    if (mistake) throw new Error(mistake.error!.message)
  }

  /** Call it after each autosave. */
  async confirmOldest(): Promise<void> {
    const [oldest] = await this.engine.autosaves()
    // An autosave from before the last start belongs to an ended session, and stays valid while nothing is confirmed.
    if (oldest && oldest.mark === this.engine.world.mark)
      await this.call({ op: 'saves.confirm', session: oldest.mark, position: oldest.position })
  }

  private async call(operation: object): Promise<Result> {
    const [result] = await this.send([operation])
    if (result!.error) throw new Error(result!.error.message)
    return result!
  }
}

/** Corrections come under the full id, so a debt would never meet the exports under another spelling. */
function requireFullId(item: string): string {
  if (/^[^{]+:[^{]+$/.test(item)) return item
  throw new Error(`${item} is not an id with a namespace and without data, such as factory:plate`)
}

function add({ account }: World, item: string, amount: number): void {
  account[item] = (account[item] ?? 0) + amount
}
