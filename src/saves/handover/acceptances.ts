import { checkServerId } from '../../base/model/checks.js'
import { NotFoundError, OverloadedError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Clock } from '../../base/ports/environment.js'
import type { StrongOptions, StrongStore } from '../../consensus/group/strong-store.js'
import { type MarkFacts, parseMark, predatesRestore } from '../../durable/checkpoints/mark.js'
import { type CheckpointScope, scopeKey } from '../../durable/checkpoints/scope.js'
import type { CheckpointParts } from '../../items/checkpoints/checkpoint-parts.js'

/** The most single saves that are accepted at once. Each new one removes some that have expired. */
const MAX_ACCEPTED = 4_096
const REMOVED_AT_ONCE = 100
const VALID_MS = 7 * 24 * 60 * 60 * 1000
const RESTORE_KEY = 'accepted-restore'
/** Names the latest restore whose backup was made together with the saves. */
const CONSISTENT_KEY = 'consistent-restore'
const PREFIX = 'accepted-save/'
/** Takes the place of a scope, whose key begins with `player:` or `world:`. */
const ALL_OF_SERVER = 'server:'
/** The key of the decision about a restored store. With the name of a server added, it is the key of that server's cut. */
const RESTORED_STORE = `${PREFIX}store:`

interface Acceptance {
  readonly untilMs: number
  /** The mark that has used it. That login may fail and be repeated, but a later save needs a new decision. */
  readonly mark?: string
  /** In a cut, the running time of its server when the restored store was accepted. Marks have no other time. */
  readonly cutMs?: number
}

/** The saves that operators allow to load as they are, on any server, if nobody can reconcile them. */
export class Acceptances {
  private isPublishingCut = false

  constructor(
    private readonly store: StrongStore,
    private readonly clock: Clock,
    private readonly parts: Pick<CheckpointParts, 'latestRestore' | 'log' | 'runningTime' | 'serverId'>,
    private readonly logger: Logger,
  ) {
    store.watch(RESTORED_STORE, () => this.publishCut())
  }

  /** Whether the mesh was restored, and the saves from before that are not accepted. */
  get awaitsDecision(): boolean {
    const restore = this.parts.latestRestore()
    return restore !== undefined && this.read<string>(RESTORE_KEY) !== restore
  }

  /** @throws NotFoundError, and what a write of the strong store throws */
  async acceptBeforeRestore(options: StrongOptions): Promise<void> {
    await this.store.barrier(options)
    const restore = this.parts.latestRestore()
    if (restore === undefined)
      throw new NotFoundError(
        'this mesh was never restored with --whole-mesh: accept saves by their player, world or server',
      )
    await this.write(RESTORE_KEY, restore, options)
  }

  /** Declares that the saves from before the latest restore match the storages. @throws as `acceptBeforeRestore` */
  async declareConsistent(options: StrongOptions): Promise<void> {
    await this.acceptBeforeRestore(options)
    await this.write(CONSISTENT_KEY, this.parts.latestRestore()!, options)
  }

  /** Whether the mark is that of a save which was restored together with the mesh, so that no move has followed it. */
  isOfConsistentBackup(mark: MarkFacts): boolean {
    const restore = this.parts.latestRestore()
    return (
      restore !== undefined && this.read<string>(CONSISTENT_KEY) === restore && predatesRestore(mark, restore)
    )
  }

  /** @throws OverloadedError, and what a write of the strong store throws */
  async accept(save: CheckpointScope, options: StrongOptions): Promise<void> {
    await this.record(scopeKey(save), options)
  }

  /** Accepts every save of a server that was copied, restored or retired. @throws InvalidArgumentError, and as `accept` */
  async acceptAllOf(serverId: string, options: StrongOptions): Promise<void> {
    await this.record(ALL_OF_SERVER + checkServerId(serverId), options)
  }

  /**
   * Accepts the saves that were made until now, outdated copies included, until each is replaced.
   * @throws as `accept`
   */
  async acceptRestoredStore(options: StrongOptions): Promise<void> {
    await this.record(RESTORED_STORE.slice(PREFIX.length), options)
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
    if (this.isOfRestoredStore(mark)) return true
    const restore = this.parts.latestRestore()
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
      this.write(key, { ...single, mark: mark.text }, {}).catch((error: unknown) =>
        this.logger.info(
          { error, scope: mark.scope },
          'the acceptance of a save is not used up, and covers any save of that scope until it expires',
        ),
      )
    return this.covers(mark, { isOutdated })
  }

  /**
   * A copy that has become outdated since the decision is a new fault. Either its mark is later than its owner's cut, or
   * this server has stored a later save since its own. A server without a cut is taken to have been away since the
   * decision, which is a guess: it may also run an earlier version.
   */
  private isOfRestoredStore({ madeMs, scope, text }: MarkFacts): boolean {
    const decision = this.valid(RESTORED_STORE)
    if (!decision) return false
    this.publishCut()
    const { log, serverId } = this.parts
    const owner = parseMark(text)?.serverId
    const ownCutMs = this.ownCut(decision)
    const cutMs = owner === serverId ? ownCutMs : this.publishedCut(owner, decision)
    return madeMs <= (cutMs ?? madeMs) && !log.hasLaterSave({ madeMs: ownCutMs, scope, text })
  }

  private publishedCut(server: string | undefined, { untilMs }: Acceptance): number | undefined {
    const found = this.valid(RESTORED_STORE + server)
    return found?.untilMs === untilMs ? found.cutMs : undefined
  }

  /**
   * A server may learn of the decision late. If it has started since, a crash may also have set its running time back to
   * before its published cut, and all marks from its start on are later than the decision.
   */
  private ownCut(decision: Acceptance): number {
    const { runningTime, serverId } = this.parts
    const published = this.publishedCut(serverId, decision)
    const ageMs = Math.max(0, this.clock.wallMs() - (decision.untilMs - VALID_MS))
    const [nowMs, sinceStartMs] = [runningTime.nowMs(), runningTime.sinceStartMs()]
    if (ageMs < sinceStartMs) return published ?? Math.floor(nowMs - ageMs)
    return Math.min(published ?? nowMs, Math.ceil(nowMs - sinceStartMs) - 1)
  }

  /** A write that fails is repeated when a key of the decision changes, and when a save is judged. */
  private publishCut(): void {
    const { serverId } = this.parts
    const decision = this.valid(RESTORED_STORE)
    if (!decision || this.isPublishingCut) return
    const cutMs = this.ownCut(decision)
    if (cutMs === this.publishedCut(serverId, decision)) return
    this.isPublishingCut = true
    this.write(RESTORED_STORE + serverId, { ...decision, cutMs }, {}).then(
      () => {
        this.isPublishingCut = false
        // The decision may have been renewed meanwhile.
        if (this.valid(RESTORED_STORE)?.untilMs !== decision.untilMs) this.publishCut()
      },
      () => {
        this.isPublishingCut = false
      },
    )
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
