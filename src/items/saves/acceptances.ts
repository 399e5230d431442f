import { checkServerId } from '../../base/model/checks.js'
import { NotFoundError, OverloadedError } from '../../base/model/errors.js'
import type { Clock } from '../../base/ports/environment.js'
import type { StrongOptions, StrongStore } from '../../consensus/group/strong-store.js'
import { type MarkFacts, parseMark, predatesRestore } from '../../durable/checkpoints/mark.js'
import { type CheckpointScope, scopeKey } from '../../durable/checkpoints/scope.js'

/** The most single saves that are accepted at once. Each new one removes some that have expired. */
const MAX_ACCEPTED = 4_096
const REMOVED_AT_ONCE = 100
const VALID_MS = 7 * 24 * 60 * 60 * 1000
const RESTORE_KEY = 'accepted-restore'
const PREFIX = 'accepted-save/'
/** Takes the place of a scope, whose key begins with `player:` or `world:`. */
const ALL_OF_SERVER = 'server:'

interface Acceptance {
  readonly untilMs: number
  /** The mark that has used it. That login may fail and be repeated, but a later save needs a new decision. */
  readonly mark?: string
}

/** The saves that operators allow to load as they are, on any server, if nobody can reconcile them. */
export class Acceptances {
  constructor(
    private readonly store: StrongStore,
    private readonly clock: Clock,
    private readonly latestRestore: () => string | undefined,
  ) {}

  /** Whether the mesh was restored, and the saves from before that are not accepted. */
  get awaitsDecision(): boolean {
    const restore = this.latestRestore()
    return restore !== undefined && this.read<string>(RESTORE_KEY) !== restore
  }

  /** @throws NotFoundError, and what a write of the strong store throws */
  async acceptBeforeRestore(options: StrongOptions): Promise<void> {
    await this.store.barrier(options)
    const restore = this.latestRestore()
    if (restore === undefined)
      throw new NotFoundError(
        'this mesh was never restored with --whole-mesh: accept saves by their player, world or server',
      )
    await this.write(RESTORE_KEY, restore, options)
  }

  /** @throws OverloadedError, and what a write of the strong store throws */
  async accept(save: CheckpointScope, options: StrongOptions): Promise<void> {
    await this.record(scopeKey(save), options)
  }

  /** Accepts every save of a server that was copied, restored or retired. @throws InvalidArgumentError, and as `accept` */
  async acceptAllOf(serverId: string, options: StrongOptions): Promise<void> {
    await this.record(ALL_OF_SERVER + checkServerId(serverId), options)
  }

  private async record(scope: string, options: StrongOptions): Promise<void> {
    await this.store.barrier(options)
    const keys = this.store
      .list(PREFIX)
      .map(({ key }) => key)
      .filter((key) => key !== PREFIX + scope)
    const expired = keys.filter((key) => !this.valid(key)).slice(0, REMOVED_AT_ONCE)
    if (keys.length - expired.length >= MAX_ACCEPTED)
      throw new OverloadedError(
        `${MAX_ACCEPTED} saves were accepted within a week, and no more are remembered`,
      )
    await this.write(PREFIX + scope, { untilMs: this.clock.wallMs() + VALID_MS }, options, expired)
  }

  /** Accepting all saves of a server does not cover one that is known to be an outdated copy. */
  covers(mark: MarkFacts, { isOutdated = false } = {}): boolean {
    if (!isOutdated && this.valid(PREFIX + ALL_OF_SERVER + parseMark(mark.text)?.serverId)) return true
    const restore = this.latestRestore()
    if (restore !== undefined && !this.awaitsDecision && predatesRestore(mark, restore)) return true
    const single = this.valid(PREFIX + mark.scope)
    return single !== undefined && (single.mark ?? mark.text) === mark.text
  }

  /** Returns whether the save may load, and binds an acceptance of its scope to it. */
  use(mark: MarkFacts, { isOutdated = false } = {}): boolean {
    const key = PREFIX + mark.scope
    const single = this.valid(key)
    // A login does not wait for a majority. Without one, the acceptance stays unbound until it expires.
    if (single && single.mark === undefined)
      this.write(key, { ...single, mark: mark.text }, {}).catch(() => undefined)
    return this.covers(mark, { isOutdated })
  }

  private valid(key: string): Acceptance | undefined {
    const found = this.read<Acceptance>(key)
    return found && found.untilMs > this.clock.wallMs() ? found : undefined
  }

  private read<Value>(key: string): Value | undefined {
    const stored = this.store.get(key)
    return stored && JSON.parse(Buffer.from(stored.value).toString())
  }

  private async write(
    key: string,
    value: Acceptance | string,
    options: StrongOptions,
    removed: readonly string[] = [],
  ): Promise<void> {
    const put = { kind: 'put', key, value: Buffer.from(JSON.stringify(value)), lease: 0 } as const
    const deletes = removed.map((each) => ({ kind: 'delete', key: each }) as const)
    await this.store.transact({ comparisons: [], success: [put, ...deletes] }, options)
  }
}
