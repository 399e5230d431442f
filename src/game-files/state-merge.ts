import { OutdatedStateError } from '../base/model/errors.js'
import type { MergedState, StateCodec, StateConflict, StateResolver, StateVersion } from './saved-state.js'
import { includesVersion, joinVersions } from './state-versions.js'

/** A saved state in its encoded form. */
export interface StateCopy {
  /** The id of the server that saved it. */
  readonly writer: string
  readonly version: StateVersion
  readonly bytes: Uint8Array
}

/** A state with its encoding, which is undefined if the codec has thrown. */
export interface Content<State> {
  readonly state: State
  readonly bytes: Uint8Array | undefined
}

export interface MergeRules<State> {
  readonly key: string
  readonly codec: StateCodec<State>
  readonly resolver: StateResolver<State>
}

/** Merges copies into one state, for one `load` or `save`. It reads and writes nothing. */
export class StateMerge<State> {
  content: Content<State> | undefined
  /** The saves that the state includes. */
  version: StateVersion = {}
  /** Whether the state has changes beyond `version`, and so needs a new one. */
  isChanged = false
  source: MergedState<State>['source'] = 'none'
  readonly problems: unknown[] = []
  readonly conflicts: StateConflict<State>[] = []
  /** The copies that have changed the state. */
  readonly absorbed: StateCopy[] = []
  /** The joined versions of the conflicts: those left to a person, and those on which the resolver has thrown. */
  readonly unresolved: Record<'manual' | 'failed', StateVersion> = { manual: {}, failed: {} }

  constructor(private readonly rules: MergeRules<State>) {}

  begin(content: Content<State>, version: StateVersion, isChanged: boolean): void {
    this.content = content
    this.version = version
    this.isChanged = isChanged
    this.source = 'local'
  }

  /** The bytes are copied, because a codec may reuse its buffer. */
  encode(state: State): Content<State> {
    return { state, bytes: this.noting(() => new Uint8Array(this.rules.codec.encode(state))) }
  }

  decode({ bytes }: StateCopy): Content<State> | undefined {
    const decoded = this.noting(() => ({ state: this.rules.codec.decode(bytes.slice()) }))
    // The game's next save is compared with this codec's bytes, which need not be those of the writer's.
    return decoded && this.encode(decoded.state)
  }

  /** A resolver has no common ancestor, and may bring back what was deleted, so it sees only what is truly concurrent. */
  takeAll(copies: readonly StateCopy[]): void {
    const latest = this.latestReadable(copies)
    const descendants = [...latest.keys()].filter(({ version }) => includesVersion(version, this.version))
    for (const copy of new Set([...descendants, ...latest.keys()])) this.take(copy, latest.get(copy)!)
  }

  /** A copy that the codec cannot read, such as one of a later build, hides none that it can. */
  private latestReadable(copies: readonly StateCopy[]): Map<StateCopy, Content<State>> {
    const news = copies.filter(({ version }) => !this.content || !includesVersion(this.version, version))
    const readable = new Map<StateCopy, Content<State>>()
    for (const copy of latestOf(news)) {
      const content = this.decode(copy)
      if (content === undefined) return this.latestReadable(news.filter((each) => each !== copy))
      readable.set(copy, content)
    }
    return readable
  }

  private take(copy: StateCopy, remote: Content<State>): void {
    const { content } = this
    if (content && includesVersion(this.version, copy.version)) return
    const isLater = includesVersion(copy.version, this.version)
    if (content && haveSameBytes(content, remote)) {
      // Both servers have made the same change or the same merge.
      this.version = isLater ? copy.version : joinVersions(this.version, copy.version)
      this.isChanged &&= !isLater
    } else if (content === undefined || (isLater && !this.isChanged)) this.replaceBy(remote, copy)
    else this.resolve(content.state, remote.state, copy)
  }

  private replaceBy(remote: Content<State>, copy: StateCopy): void {
    this.content = remote
    this.version = copy.version
    this.source = 'cluster'
    this.absorbed.push(copy)
  }

  /** Says that the host's copy was behind, if it has been replaced. */
  reportOutdated(): void {
    const [copy] = this.absorbed
    if (this.source === 'cluster' && copy)
      this.problems.push(new OutdatedStateError(`${this.rules.key}: ${copy.writer} has saved a later state`))
  }

  private resolve(local: State, remote: State, copy: StateCopy): void {
    const { key, resolver } = this.rules
    const { version, writer } = copy
    const outcome =
      this.noting(() =>
        resolver.requiresManualResolution?.(local, remote)
          ? ('manual' as const)
          : { state: resolver.resolve(local, remote, { key, writer }) },
      ) ?? 'failed'
    if (typeof outcome === 'string') {
      this.conflicts.push({ writer, remote })
      this.unresolved[outcome] = joinVersions(this.unresolved[outcome], version)
      return
    }
    this.content = this.encode(outcome.state)
    // A merge that adds nothing to a later copy is that copy, and must not count as a change against its server's next one.
    this.isChanged = !(haveSameBytes(this.content, copy) && includesVersion(version, this.version))
    this.version = joinVersions(this.version, version)
    this.source = 'merged'
    this.absorbed.push(copy)
  }

  private noting<Result>(work: () => Result): Result | undefined {
    try {
      return work()
    } catch (error) {
      this.problems.push(error)
      return undefined
    }
  }
}

/** Leaves out each copy that another one includes, and keeps the first of equal ones. */
export function latestOf(copies: readonly StateCopy[]): StateCopy[] {
  let latest: StateCopy[] = []
  for (const copy of copies) {
    if (latest.some(({ version }) => includesVersion(version, copy.version))) continue
    latest = latest.filter(({ version }) => !includesVersion(copy.version, version))
    latest.push(copy)
  }
  return latest
}

export function haveSameBytes(
  { bytes: first }: Pick<Content<unknown>, 'bytes'>,
  { bytes: second }: Pick<Content<unknown>, 'bytes'>,
): boolean {
  return first !== undefined && second !== undefined && Buffer.compare(first, second) === 0
}
