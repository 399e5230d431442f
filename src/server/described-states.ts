import { InvalidArgumentError } from '../base/model/errors.js'
import { isThenable } from '../base/util/host-callback.js'
import { strictJson } from '../base/util/strict-json.js'
import type { ServerAccess } from '../node/access/server.js'
import type { MeshNode } from '../node/mesh-node.js'
import type { SaveDescription } from './description.js'

/** The interval at which a state is searched for class instances, which costs about as much as serialising it. */
const SEARCH_EVERY_MS = 1_000
const MAX_DEPTH = 32

/** Makes the states of a game's players, or of its chunks, as their description says. */
export class DescribedStates<State> {
  private hasWarned = false
  private searchedAtMs = Number.NEGATIVE_INFINITY

  constructor(
    readonly what: 'player' | 'chunk',
    readonly description: SaveDescription<State>,
    private readonly node: MeshNode,
    private readonly access: Pick<ServerAccess, 'alert' | 'environment'>,
  ) {}

  /**
   * Copies a new state as a save would. A game may put one starter kit into every state, and its players would then share their items.
   * @throws InvalidArgumentError, and what `create` throws
   */
  async create(id: string): Promise<State> {
    const returned = this.description.create(id, this.node)
    // A game may fill one object anew for each player, so nothing else may run before it is copied.
    const created = isThenable(returned) ? await returned : returned
    const json: string | undefined = strictJson(created, { rebuilder: 'revive()' })
    if (json === undefined) throw new InvalidArgumentError(`${this.what}.create() must return the state`)
    this.warnOfClasses(created)
    return this.revive(JSON.parse(json))
  }

  /** @throws InvalidArgumentError, and what `revive` throws */
  revive(saved: unknown): State {
    const { description, node, what } = this
    if (!description.revive) return saved as State
    const state = description.revive(saved, node)
    if (state === undefined || isThenable(state))
      throw new InvalidArgumentError(`${what}.revive() must return the state synchronously`)
    return state
  }

  /** Searches a state that is about to be saved for class instances, at most once in `SEARCH_EVERY_MS`. */
  sample(state: State): void {
    const nowMs = this.access.environment.clock.monotonicMs()
    if (nowMs - this.searchedAtMs < SEARCH_EVERY_MS) return
    this.searchedAtMs = nowMs
    this.warnOfClasses(state)
  }

  warnOfClasses(state: unknown): void {
    if (this.hasWarned || this.description.revive) return
    const found = findInstance(state, new Set())
    if (!found) return
    this.hasWarned = true
    const field = ['state', ...found.path].join('.')
    this.access.alert(
      { field },
      `${JSON.stringify(field)} of a ${this.what} is an object of the class ${found.name}, which a load returns as plain data, without its methods. Rebuild the object in ${this.what}.revive()`,
    )
  }
}

function findInstance(
  value: unknown,
  seen: Set<object>,
  depth = 0,
): { name: string; path: string[] } | undefined {
  if (typeof value !== 'object' || value === null || seen.has(value) || depth > MAX_DEPTH) return undefined
  seen.add(value)
  // Under Jest a game's objects belong to another realm, so prototypes are compared by name.
  const name: string = Object.getPrototypeOf(value)?.constructor?.name ?? 'Object'
  if (name !== 'Object' && name !== 'Array') return { name, path: [] }
  for (const key of Object.keys(value)) {
    // A getter could throw, which is for the save to report.
    const found = findInstance(Object.getOwnPropertyDescriptor(value, key)!.value, seen, depth + 1)
    if (found) return { ...found, path: [key, ...found.path] }
  }
  return undefined
}
