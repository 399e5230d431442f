import { InvalidArgumentError, OutdatedStateError, OverloadedError } from '../base/model/errors.js'
import { compareClocks } from '../base/model/event.js'
import { requireKnownOptions } from '../base/model/options.js'
import type { SyncProvider } from '../base/model/sync-provider.js'
import { ClusterCopies, type ClusterCopy } from './cluster-copies.js'
import {
  joinVersions,
  nextVersion,
  type PersistenceProvider,
  type StateCodec,
  type StateVersion,
} from './saved-state.js'

/** Merges two states that were changed concurrently. */
export interface StateResolver<State> {
  /** Returns a state with the changes of both. All servers should come to the same one, whichever is `local`. */
  resolve(local: State, remote: State, context: StateConflictContext): State
  /** Whether a person must decide. Then `local` stays, and the conflict is reported. Default: never. */
  requiresManualResolution?(local: State, remote: State): boolean
}

/** Describes a conflict between two concurrently changed states. */
export interface StateConflictContext {
  /** Name of the state in the cluster. */
  readonly key: string
  /** Server id of the server that saved `remote`. */
  readonly writer: string
}

/**
 * Another server's state that needs manual resolution. The next save resolves the conflict in favour of what is
 * saved.
 */
export interface StateConflict<State> {
  /** Server id of the server that saved it. */
  readonly writer: string
  /** What that server saved. */
  readonly remote: State
}

/** The state to use from now on, with any problems and conflicts found while merging. */
export interface MergedState<State> {
  /** The state to go on with; undefined when nobody has saved one. */
  readonly state: State | undefined
  /** Where the state came from. 'merged' means that the resolver combined concurrent changes. */
  readonly source: 'none' | 'local' | 'cluster' | 'merged'
  /**
   * What went wrong and was worked around: DamagedStateError, ForeignStateError or OutdatedStateError for the host's own
   * copy, whatever `load`, `save`, the codec or the resolver threw, and why the cluster did not answer.
   */
  readonly problems: readonly unknown[]
  /** States that a person must look at. */
  readonly conflicts: readonly StateConflict<State>[]
}

/** Options of `SyncAwarePersistence`. */
export interface SyncAwarePersistenceOptions<State> {
  /** The connected provider, for example `node.provider`. */
  readonly provider: Pick<SyncProvider, 'getState' | 'setState'>
  /** This server's permanent name. */
  readonly serverId: string
  /** Names the state in the cluster: 1 to 200 characters. Servers that share a state use one name. */
  readonly key: string
  /** The host's own load and save. */
  readonly local: PersistenceProvider<State>
  /** Turns the state into the bytes that the cluster holds. */
  readonly codec: StateCodec<State>
  /** Merges states that were changed concurrently. */
  readonly resolver: StateResolver<State>
  /** How long `load` waits for other servers, in milliseconds; default 5,000. Then it goes on without them. */
  readonly timeoutMs?: number
  /** How long the cluster keeps a copy that nobody saves again, in milliseconds; default 30 days. */
  readonly timeToLiveMs?: number
}

const DEFAULT_TIMEOUT_MS = 5_000
const DEFAULT_TIME_TO_LIVE_MS = 30 * 24 * 60 * 60 * 1000
const MAX_KEY_LENGTH = 200
/** Calls of `load` and `save` that may wait for earlier ones. */
const MAX_WAITING = 64

interface Held<State> {
  readonly state: State
  readonly version: StateVersion
}

/**
 * Keeps a host's own saved state in step with the cluster. The host's files stay what they are; the cluster has a copy that
 * replaces one that is missing, old or damaged. For data such as settings, names and layouts: quantities of items are in
 * the storages.
 */
export class SyncAwarePersistence<State> {
  readonly #options: SyncAwarePersistenceOptions<State>
  readonly #copies: ClusterCopies
  #held: Held<State> | undefined
  /** The joined versions of the copies reported as conflicts, which the next save supersedes. */
  #reported: StateVersion = {}
  #last: Promise<unknown> = Promise.resolve()
  #waiting = 0

  constructor(options: SyncAwarePersistenceOptions<State>) {
    requireKnownOptions('SyncAwarePersistence', options, {
      provider: true,
      serverId: true,
      key: true,
      local: true,
      codec: true,
      resolver: true,
      timeoutMs: true,
      timeToLiveMs: true,
    })
    const { provider, serverId, key, timeToLiveMs = DEFAULT_TIME_TO_LIVE_MS } = options
    if (typeof key !== 'string' || key.length === 0 || key.length > MAX_KEY_LENGTH)
      throw new InvalidArgumentError(`key: 1 to ${MAX_KEY_LENGTH} characters expected`)
    this.#options = options
    this.#copies = new ClusterCopies({ provider, serverId, key, timeToLiveMs })
  }

  /**
   * Loads the host's copy, merges it with the cluster's, and updates both. An unresponsive cluster or an unreadable
   * copy is reported in `problems` and does not fail the call.
   * @throws OverloadedError when too many calls are waiting
   */
  load(): Promise<MergedState<State>> {
    return this.#inTurn(async () => {
      const problems: unknown[] = []
      const { local, timeoutMs = DEFAULT_TIMEOUT_MS } = this.#options
      const saved = await noting(problems, () => local.load())
      this.#held = saved && { state: saved.state, version: saved.version ?? {} }
      await noting(problems, () => this.#copies.catchUp({ timeoutMs }))
      return this.#merge(problems, saved === undefined ? 'none' : 'local')
    })
  }

  /**
   * Saves a state derived from the last one that `load` or `save` returned, first to the host's copy and then to the
   * cluster. If another server has saved in the meantime, the result contains both sets of changes; continue from
   * that result.
   * @throws what the host's `save` throws, in which case the cluster is unchanged; OverloadedError
   */
  save(state: State): Promise<MergedState<State>> {
    return this.#inTurn(async () => {
      const { local, serverId } = this.#options
      const before = joinVersions(this.#held?.version ?? {}, this.#reported)
      const held = { state, version: nextVersion(before, serverId) }
      await local.save(held)
      this.#held = held
      this.#reported = {}
      return this.#merge([], 'local')
    })
  }

  /** Merges the copies of all servers into the held state, and saves the result where it differs. */
  async #merge(problems: unknown[], source: MergedState<State>['source']): Promise<MergedState<State>> {
    const { local, codec, serverId } = this.#options
    const before = this.#held
    const conflicts: StateConflict<State>[] = []
    const copies = (await noting(problems, () => this.#copies.read())) ?? []
    let from = source
    for (const copy of copies) from = await this.#take(copy, from, { problems, conflicts })
    const held = this.#held
    if (held !== undefined && held !== before) await noting(problems, () => local.save(held))
    const holders = copies.filter(({ version }) => isSame(version, held?.version))
    if (held !== undefined && holders.length === 0)
      await noting(problems, async () => this.#copies.write(held.version, codec.encode(held.state)))
    // Another server holds the latest copy, so this server's is redundant.
    else if (conflicts.length === 0 && !holders.some(({ writer }) => writer === serverId))
      await noting(problems, () => this.#copies.remove())
    return { state: held?.state, source: from, problems, conflicts }
  }

  async #take(
    { writer, version, bytes }: ClusterCopy,
    source: MergedState<State>['source'],
    report: { readonly problems: unknown[]; readonly conflicts: StateConflict<State>[] },
  ): Promise<MergedState<State>['source']> {
    const { codec, key, resolver, serverId } = this.#options
    const held = this.#held
    const order = held === undefined ? 'before' : compareClocks(held.version, version)
    if (order === 'after' || order === 'equal') return source
    const remote = await noting(report.problems, () => ({ state: codec.decode(bytes) }))
    if (remote === undefined) return source
    if (held === undefined || order === 'before') {
      if (source === 'local')
        report.problems.push(new OutdatedStateError(`${key}: ${writer} has saved a later state`))
      this.#held = { state: remote.state, version }
      return source === 'merged' ? source : 'cluster'
    }
    const joined = joinVersions(held.version, version)
    // Identical bytes need no resolution. Both servers made the same change or the same merge.
    const own = await noting(report.problems, () => codec.encode(held.state))
    if (own !== undefined && Buffer.compare(own, bytes) === 0) {
      this.#held = { state: held.state, version: joined }
      return source
    }
    const merged = await noting(report.problems, () => {
      if (resolver.requiresManualResolution?.(held.state, remote.state)) return undefined
      return { state: resolver.resolve(held.state, remote.state, { key, writer }) }
    })
    if (merged === undefined) {
      report.conflicts.push({ writer, remote: remote.state })
      this.#reported = joinVersions(this.#reported, version)
      return source
    }
    this.#held = { state: merged.state, version: nextVersion(joined, serverId) }
    return 'merged'
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#waiting >= MAX_WAITING)
      return Promise.reject(new OverloadedError(`${MAX_WAITING} calls of load and save wait`))
    this.#waiting += 1
    const result = this.#last.then(work)
    this.#last = result.then(
      () => (this.#waiting -= 1),
      () => (this.#waiting -= 1),
    )
    return result
  }
}

function isSame(first: StateVersion, second: StateVersion | undefined): boolean {
  return second !== undefined && compareClocks(first, second) === 'equal'
}

/** The result, or undefined when it failed; then the error is among the problems. */
async function noting<Result>(
  problems: unknown[],
  work: () => Promise<Result> | Result,
): Promise<Result | undefined> {
  try {
    return await work()
  } catch (error) {
    problems.push(error)
    return undefined
  }
}
