import { isDeepStrictEqual } from 'node:util'
import {
  AbortedError,
  DamagedStateError,
  InvalidArgumentError,
  OverloadedError,
  SiloMeshError,
} from '../base/model/errors.js'
import { compareClocks } from '../base/model/event.js'
import { requireKnownOptions } from '../base/model/options.js'
import type { SyncProvider } from '../base/model/sync-provider.js'
import type { Environment } from '../base/ports/environment.js'
import { nextTurn } from '../base/util/next-turn.js'
import { strongKeysAccess } from '../node/access/strong-keys.js'
import { MeshSyncProvider } from '../node/provider/mesh-sync-provider.js'
import { realRandom } from '../platform/real-environment.js'
import { ClusterCopies, type ClusterCopy } from './cluster-copies.js'
import { OwnCopy } from './own-copy.js'
import type {
  MergedState,
  PersistenceProvider,
  SavedState,
  StateCodec,
  StateResolver,
  StateVersion,
} from './saved-state.js'
import { type Content, haveSameBytes, latestOf, type StateCopy, StateMerge } from './state-merge.js'
import { boundVersion, includesVersion, joinVersions, VersionCounter } from './state-versions.js'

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
  /** How long a call waits for other servers, in milliseconds; default 5,000. Then it goes on without them. */
  readonly timeoutMs?: number
  /**
   * How long the cluster keeps a copy at least after its last save, in milliseconds; default 30 days.
   * It lasts at most a sixteenth longer, and an unchanged state is sent again after a sixteenth. Every server holds
   * each server's copy in memory.
   */
  readonly timeToLiveMs?: number
}

/** Options of `SyncAwarePersistence.save()`. */
export interface StateSaveOptions<State = unknown> {
  /** Decides all conflicts that have been reported in favour of this state, even if it is unchanged. Default false. */
  readonly resolvesConflicts?: boolean
  /**
   * Returns the game's state as it is now, so that the result includes the edits that are made while the call is under way. A
   * game that replaces its state with each edit needs this. By default the saved state is looked at again, which shows edits in place.
   */
  readonly current?: () => State
}

const DEFAULT_TIMEOUT_MS = 5_000
const DEFAULT_TIME_TO_LIVE_MS = 30 * 24 * 60 * 60 * 1000
const MAX_KEY_LENGTH = 200
/** Calls of `load` and `save` that may wait for earlier ones. */
const MAX_WAITING = 64
const RUN_ID_BYTES = 6
/** The codes of errors of the host's `load` after which its copy holds nothing that a write could destroy. */
const NOTHING_TO_KEEP: ReadonlySet<unknown> = new Set(['SAVED_STATE_DAMAGED', 'FILE_NOT_FOUND', 'ENOENT'])

const ADVICE_ON_LOAD =
  '. Nothing is saved until local.load() succeeds, so let it return undefined if there is no saved state yet'

/** A call of `save`. */
interface Save<State> {
  state: State
  readonly current: (() => State) | undefined
}

interface Held<State> extends Content<State> {
  readonly version: StateVersion
}

/** The state from which the game derives its next save. It lags behind the held state while calls overlap. */
interface Basis {
  readonly bytes: Uint8Array | undefined
  readonly version: StateVersion
  /** Whether it has changes beyond its version, which have been saved only as part of a merge. */
  readonly isChanged: boolean
  /** What the held state has beyond it. These are concurrent with each other, so there is at most one for each writer. */
  readonly unseen: readonly StateCopy[]
  /** The conflicts that the game has been shown. */
  readonly unresolved: StateMerge<unknown>['unresolved']
}

/**
 * Keeps a host's own saved state in step with the cluster. The host's files stay what they are; the cluster has a copy that
 * replaces one that is missing, old or damaged. For data such as settings, names and layouts: quantities of items are in
 * the storages.
 */
export class SyncAwarePersistence<State> {
  readonly #options: SyncAwarePersistenceOptions<State>
  readonly #cluster: ClusterCopies
  readonly #own: OwnCopy
  readonly #versions: VersionCounter
  #held: Held<State> | undefined
  #basis: Basis = {
    bytes: undefined,
    version: {},
    isChanged: false,
    unseen: [],
    unresolved: { manual: {}, failed: {} },
  }
  #hasReadFile = false
  /** A file that was read late, until it is merged or in the cluster. */
  #onlyInFile: StateCopy | undefined
  /** The state of the latest `save` whose turn has not come. */
  #queued: Save<State> | undefined
  /** Ends the present call's wait for other servers, which must not delay the next write of the host's copy. */
  #levelWait: AbortController | undefined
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
    // A node's own source keeps a run in virtual time repeatable.
    const random = () => environmentOf(provider)?.random ?? realRandom
    this.#cluster = new ClusterCopies({ provider, key, timeToLiveMs })
    this.#own = new OwnCopy(this.#cluster, serverId, () => random().uniform())
    this.#versions = new VersionCounter(() => Buffer.from(random().bytes(RUN_ID_BYTES)).toString('base64url'))
  }

  /**
   * Loads the host's copy, merges it with the cluster's, and updates both. An unresponsive cluster or an unreadable
   * copy is reported in `problems` and does not fail the call.
   * Its result has no edits that were made meanwhile, so use `save` to fetch changes while players edit.
   * @throws OverloadedError when too many calls are waiting
   */
  load(): Promise<MergedState<State>> {
    return this.#inTurn(async () => {
      const { local, serverId, timeoutMs = DEFAULT_TIMEOUT_MS } = this.#options
      const merge = new StateMerge(this.#options)
      const { problems } = merge
      const file = await noting(problems, () => this.#readFile(problems))
      const hasQuorum = await noting(problems, () => this.#cluster.catchUp({ timeoutMs }).then(() => true))
      const copies = await noting(problems, () => this.#cluster.read())
      // A server that has lost everything may know no peer, and is then a quorum by itself.
      if (hasQuorum && copies && (copies.length > 0 || versionOf(file))) this.#own.knowsEarlierRuns = true

      const known = [...(copies ?? []), ...copyOf(this.#held, serverId)]
      if (file) beginWithFile(merge, file, known)
      merge.takeAll(known)
      if (file) merge.reportOutdated()
      const held = this.#conclude(merge, known)
      this.#held = held
      if (held && this.#hasReadFile && !isSame(held.version, versionOf(file)))
        await noting(problems, () => local.save({ state: held.state, version: held.version }))
      if (held && copies && this.#hasReadFile)
        await noting(problems, () => this.#publishIfMissing(held, copies))
      // A save that is waiting was made without any of this.
      const news = copyOf(held, serverId).filter(
        ({ version }) => !includesVersion(this.#basis.version, version),
      )
      return this.#answer(merge, { ...this.#basis, unseen: news })
    })
  }

  /**
   * Saves a state derived from the last one that `load` or `save` returned, or that a `save` under way was given. It goes first
   * to the host's copy and then to the cluster. If another server has saved in the meantime, the result contains both sets of
   * changes; continue from that result at once. It also has the edits that were made during the call, which the next save stores.
   * A state with unchanged bytes is no change, and only fetches the others' changes.
   *
   * Each of several overlapping calls must include the changes of the one before, and only the last returns the merged
   * state. The write of the host's copy never waits for another server. A save that had not reached a majority of the
   * servers can be lost with its disk.
   * @throws what the host's `save` throws, or its `load` if the host's copy has yet to be read, in which cases the cluster is
   * unchanged; what `current` throws, after the state is saved; OverloadedError beyond 64 waiting calls, the last of which then saves this state
   */
  save(state: State, options: StateSaveOptions<State> = {}): Promise<MergedState<State>> {
    const queued = { state, current: options?.current }
    if (queued.current !== undefined && typeof queued.current !== 'function')
      return Promise.reject(
        new InvalidArgumentError("current: a function expected that returns the game's state"),
      )
    if (this.#waiting < MAX_WAITING) this.#queued = queued
    // This call is refused, but the results of the earlier ones must not take its change away from the game.
    else if (this.#queued) this.#queued.state = state
    return this.#inTurn(() => {
      if (this.#queued === queued) this.#queued = undefined
      return this.#save(queued, options?.resolvesConflicts === true)
    })
  }

  async #save({ current, state }: Save<State>, resolvesConflicts: boolean): Promise<MergedState<State>> {
    const merge = new StateMerge(this.#options)
    if (!this.#hasReadFile) await this.#readFileLate(merge)
    let copies = await noting(merge.problems, () => this.#cluster.read())
    const basis = this.#basis
    const before = this.#held?.version ?? {}
    const news = [
      ...basis.unseen,
      ...(copies ?? []).filter(({ version }) => !includesVersion(before, version)),
    ]

    const given = merge.encode(state)
    const { failed, manual } = basis.unresolved
    const decided = resolvesConflicts ? joinVersions(manual, failed) : manual
    const isChanged = !haveSameBytes(given, basis) || (resolvesConflicts && Object.keys(decided).length > 0)
    // A copy with the bytes of the basis changes nothing, whatever its version. Servers before 0.9.0 write those at every autosave.
    const version = news
      .filter((copy) => haveSameBytes(copy, basis))
      .map((copy) => copy.version)
      .reduce(joinVersions, isChanged ? joinVersions(basis.version, decided) : basis.version)
    merge.begin(given, version, isChanged || basis.isChanged)
    merge.takeAll(news)
    const file = this.#onlyInFile
    // If the resolver has left the conflict with the file open, the cluster must hold what is about to be overwritten.
    if (file && !includesVersion(merge.version, file.version)) {
      await this.#own.write(file.version, file.bytes, await this.#cluster.read())
      copies = await this.#cluster.read()
    }
    // With all that the game had not seen, the result supersedes the earlier merges of this server.
    const hasAll = basis.unseen.every((copy) => includesVersion(merge.version, copy.version))
    if (hasAll && !includesVersion(merge.version, before)) {
      merge.version = joinVersions(merge.version, before)
      merge.isChanged = true
    }

    const held = this.#conclude(merge, copies ?? [])!
    await this.#options.local.save({ state: snapshotOf(held, this.#options.codec), version: held.version })
    this.#onlyInFile = undefined
    this.#held = held
    const { bytes } = held
    // An unchanged state is published too, which renews its time to live.
    if (bytes && copies) await noting(merge.problems, () => this.#publish(held.version, bytes, copies))
    const unseen = latestOf(merge.absorbed)
    const position =
      unseen.length > 0
        ? { version, isChanged: isChanged || basis.isChanged }
        : { version: held.version, isChanged: false }
    const meanwhile = { ...basis, ...position, bytes: given.bytes, unseen }
    // A game that gets no result, because its `current` throws, goes on from the state that it has given.
    this.#basis = meanwhile
    // The event that has ended the last wait may have woken the game too. In a turn of its own, no edit can come
    // between the last look at the game's state and the caller's taking the result.
    const environment = environmentOf(this.#options.provider)
    if (environment && (current || held.state !== state)) await nextTurn(environment.scheduler)
    return this.#answerSave(merge, meanwhile, presentOf({ current, state }))
  }

  /** Adds to the result what the game has edited since its state was encoded. Those edits count as a change at the next save. */
  #answerSave(merge: StateMerge<State>, meanwhile: Basis, present: State): MergedState<State> {
    if (this.#queued || present === this.#held!.state) return this.#answer(merge, meanwhile)
    const late = new StateMerge(this.#options)
    const edited = late.encode(present)
    if (haveSameBytes(edited, meanwhile)) return this.#answer(merge, meanwhile)
    late.begin(edited, meanwhile.version, true)
    late.takeAll(meanwhile.unseen)
    // The next save meets this conflict again, and reports it.
    if (late.conflicts.length > 0) return this.#answerWith(present, merge, meanwhile)
    const source = late.source === 'merged' ? late.source : merge.source
    return { ...this.#answer(merge, meanwhile), state: late.content!.state, source }
  }

  /** @throws what the host's `load` throws, unless that shows that its copy is missing or damaged */
  async #readFile(problems: unknown[]): Promise<SavedState<State> | undefined> {
    this.#hasReadFile = false
    this.#onlyInFile = undefined
    let file: SavedState<State> | undefined
    try {
      file = await this.#options.local.load()
    } catch (error) {
      if (!(await this.#mayReplaceAfter(error))) throw error
      problems.push(error)
    }
    if (file && isBareState(file))
      throw new InvalidArgumentError(
        'local.load() has returned data without the field state, so that copy is left alone. Return { state, version }, or { state } for a file that has no version yet',
      )
    this.#hasReadFile = true
    if (file?.state !== undefined) return file
    // A version without a state would otherwise count as the deletion of everything.
    if (versionOf(file))
      problems.push(new DamagedStateError('local.load() has returned a version, but no state'))
    return undefined
  }

  /** A file that does not parse may be the only one with its data, unless the cluster has a copy from this very server. */
  async #mayReplaceAfter(error: unknown): Promise<boolean> {
    const { code, name } = (error ?? {}) as { readonly code?: unknown; readonly name?: unknown }
    if (name !== 'SyntaxError') return NOTHING_TO_KEEP.has(code)
    return (await this.#cluster.read()).some(({ writer }) => writer === this.#options.serverId)
  }

  /**
   * Reads the host's copy before the first write over it. The game's state was not derived from it, so it is merged like another
   * server's.
   */
  async #readFileLate(merge: StateMerge<State>): Promise<void> {
    const file = await this.#readFile(merge.problems).catch((error: unknown) => {
      throw withAdviceOnLoad(error)
    })
    if (!file) return
    this.#hasReadFile = false
    const { codec, serverId: writer } = this.#options
    const bytes = new Uint8Array(codec.encode(file.state))
    const version = versionOf(file) ?? this.#versions.next({})
    this.#onlyInFile = { writer, version, bytes }
    this.#basis = { ...this.#basis, unseen: [...this.#basis.unseen, this.#onlyInFile] }
    this.#hasReadFile = true
  }

  #conclude(
    { content, isChanged, version }: StateMerge<State>,
    copies: readonly StateCopy[],
  ): Held<State> | undefined {
    const inUse = copies.map((copy) => copy.version)
    return (
      content && {
        ...content,
        version: boundVersion(isChanged ? this.#versions.next(version) : version, inUse),
      }
    )
  }

  async #publishIfMissing({ bytes, version }: Held<State>, copies: readonly ClusterCopy[]): Promise<void> {
    const earlier = copies.filter((copy) => !includesVersion(copy.version, version))
    if (earlier.length < copies.length) await this.#own.removeRedundant(version, earlier)
    else if (bytes) await this.#publish(version, bytes, copies)
  }

  /** Writes this server's copy. It waits for the provider's default level only while no later call waits. */
  async #publish(version: StateVersion, bytes: Uint8Array, copies: readonly ClusterCopy[]): Promise<void> {
    const slot = await this.#own.write(version, bytes, copies)
    if (this.#waiting > 1) return
    const { timeoutMs = DEFAULT_TIMEOUT_MS } = this.#options
    this.#levelWait = new AbortController()
    const { signal } = this.#levelWait
    try {
      await this.#cluster.reachLevel(slot, { signal, timeoutMs })
    } catch (error) {
      if (!(signal.aborted && error instanceof AbortedError)) throw error
    }
  }

  /**
   * A game continues from each result. While a later save waits, the merged state would take that save's change away from
   * the game, so the result is the waiting state, and the last call brings the changes of other servers.
   */
  #answer(merge: StateMerge<State>, meanwhile: Basis): MergedState<State> {
    const queued = this.#queued
    if (queued) {
      this.#basis = meanwhile
      return this.#answerWith(presentOf(queued), merge, meanwhile)
    }
    const { conflicts, problems, source, unresolved } = merge
    const held = this.#held
    this.#basis = {
      bytes: held?.bytes,
      version: held?.version ?? {},
      isChanged: false,
      unseen: [],
      unresolved,
    }
    return { state: held?.state, source, problems, conflicts }
  }

  /** Lets the game keep a state of its own, which lacks the changes of other servers until a later call. */
  #answerWith(state: State, { conflicts, problems }: StateMerge<State>, basis: Basis): MergedState<State> {
    this.#basis = basis
    return { state, source: 'local', problems, conflicts }
  }

  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    if (this.#waiting >= MAX_WAITING)
      return Promise.reject(new OverloadedError(`${MAX_WAITING} calls of load and save wait`))
    this.#waiting += 1
    this.#levelWait?.abort()
    const result = this.#last.then(work)
    this.#last = result.then(
      () => (this.#waiting -= 1),
      () => (this.#waiting -= 1),
    )
    return result
  }
}

/** A file counts as a change of its own if it has no version, or other contents than the copies of its version, as after an edit by hand. */
function beginWithFile<State>(
  merge: StateMerge<State>,
  file: SavedState<State>,
  copies: readonly StateCopy[],
): void {
  const content = merge.encode(file.state)
  const version = versionOf(file)
  if (version === undefined) {
    const equal = copies.find((copy) => haveSameBytes(copy, content))
    merge.begin(content, equal?.version ?? {}, equal === undefined)
    return
  }
  const twin = copies.find((copy) => isSame(copy.version, version))
  const published = twin && !haveSameBytes(twin, content) ? merge.decode(twin) : undefined
  // The host's own format may order the same data differently.
  const differs =
    published && !haveSameBytes(published, content) && !isDeepStrictEqual(published.state, file.state)
  merge.begin(content, version, differs === true)
}

/**
 * The host may read the state only after further edits in place. Its file would then hold them under a version that lacks them,
 * and lose them to that version's successor after a crash. It therefore gets a copy, if the codec makes a faithful one.
 */
function snapshotOf<State>({ bytes, state }: Content<State>, codec: StateCodec<State>): State {
  try {
    const copy = bytes && codec.decode(bytes.slice())
    return isDeepStrictEqual(copy, state) ? (copy as State) : state
  } catch {
    // A server that needs these bytes reports the codec's error. The host's own copy does not depend on them.
    return state
  }
}

/** A promise or a forgotten result could encode as an empty state, and so count as the deletion of everything. */
function presentOf<State>({ current, state }: Save<State>): State {
  if (!current) return state
  const present = current()
  if (present === undefined || present instanceof Promise)
    throw new InvalidArgumentError(
      `current() has returned ${present ? 'a promise' : 'undefined'}. Let it return the game's state at once`,
    )
  return present
}

/** A host that parses its file as a `SavedState` returns this for the file that it had before it was wrapped. */
function isBareState(file: object): boolean {
  if (file instanceof Map || file instanceof Set) return file.size > 0
  return !('state' in Object(file)) && Object.keys(file).some((name) => name !== 'version')
}

/** Versions before 0.9.0, and `stateFile`, store an empty version for an unknown one. */
function versionOf(file: SavedState<unknown> | undefined): StateVersion | undefined {
  return Object.keys(file?.version ?? {}).length > 0 ? file?.version : undefined
}

function copyOf(held: Held<unknown> | undefined, writer: string): StateCopy[] {
  return held?.bytes ? [{ writer, version: held.version, bytes: held.bytes }] : []
}

function environmentOf(provider: unknown): Environment | undefined {
  const hasNode = provider instanceof MeshSyncProvider && provider.connected
  return hasNode ? strongKeysAccess(provider.node).environment : undefined
}

/** The host may recognise its error by identity, class or code, so only the message grows. */
function withAdviceOnLoad(error: unknown): unknown {
  if (!(error instanceof Error) || error instanceof SiloMeshError) return error
  if (error.message.endsWith(ADVICE_ON_LOAD)) return error
  const message = error.message + ADVICE_ON_LOAD
  // An uncaught error is printed by its stack, which begins with the message.
  Reflect.set(
    error,
    'stack',
    error.stack?.replace(`: ${error.message}`, () => `: ${message}`),
  )
  Reflect.defineProperty(error, 'message', { value: message, writable: true, configurable: true })
  return error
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
