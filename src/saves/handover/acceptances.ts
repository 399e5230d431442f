import { checkServerId } from '../../base/model/checks.js'
import { NotFoundError, OverloadedError, SaveUnverifiableError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { StrongKeys, StrongOptions } from '../../consensus/group/strong-keys.js'
import { type MarkFacts, parseMark, predatesRestore } from '../../durable/checkpoints/mark.js'
import { type CheckpointScope, scopeKey } from '../../durable/checkpoints/scope.js'
import { NUMBER_KEPT_MS } from '../core/save-number.js'
import type { SaveParts } from '../save-parts.js'

/** The most single saves that are accepted at once. Each new one removes some that have expired. */
const MAX_ACCEPTED = 4_096
const REMOVED_AT_ONCE = 100
/** The time of a decision is stored with this added, since 0.10.0 reads it as the end of the acceptance. */
const STAMP_AHEAD_MS = 7 * 24 * 60 * 60 * 1000
const RESTORE_KEY = 'accepted-restore'
/** Names the latest restore whose backup was made together with the saves. */
const CONSISTENT_KEY = 'consistent-restore'
/** Names the latest restore until an operator accepts the saves from before it. Restores of earlier releases have not written it. */
const UNDECIDED_KEY = 'undecided-restore'
/** Lists the identities of the stores in which the latest restore vouches for every save. */
const VOUCHED_KEY = 'vouched-stores'
const PREFIX = 'accepted-save/'
/** Takes the place of a scope, whose key begins with `player:` or `world:`. */
const ALL_OF_SERVER = 'server:'
/** The key of the decision about a restored store. With the name of a server added, it is the key of that server's cutoff. */
const RESTORED_STORE = `${PREFIX}store:`

/** A store that a restore has filled, by its new identity and that of its original. */
interface FilledStore {
  readonly former: string
  readonly identity: string
}

interface Acceptance {
  readonly untilMs: number
  /** The mark of the save that has used this acceptance. Its login may be repeated, but a later save needs a new decision. */
  readonly mark?: string
  /** A server's *cutoff*: its running time when the restored store was accepted. Marks are dated only by running time. */
  readonly cutMs?: number
}

/**
 * Records which saves an operator has *accepted*: they may load as they are, on any server, if nobody can reconcile
 * them. A save is identified by its *mark*, which names its player or chunk (the *scope*), the server that wrote it
 * (the *owner*) and the time.
 */
export class Acceptances {
  private isPublishingCutoff = false
  private hasRefusedSave = false

  constructor(
    private readonly store: StrongKeys,
    private readonly parts: Pick<
      SaveParts,
      'checkedClock' | 'latestRestore' | 'log' | 'runningTime' | 'serverId'
    >,
    private readonly logger: Logger,
  ) {
    store.watch(RESTORED_STORE, () => this.publishCutoff())
  }

  /** Whether the mesh was restored, and the saves from before that are not accepted. */
  get awaitsDecision(): boolean {
    const restore = this.parts.latestRestore()
    return restore !== undefined && this.read<string>(RESTORE_KEY) !== restore
  }

  /** Whether `requireOfRestoredMesh` has refused a save on this server, and still would. */
  get refusesSaves(): boolean {
    return this.hasRefusedSave && this.undecidedRestore !== undefined
  }

  private get undecidedRestore(): string | undefined {
    const restore = this.parts.latestRestore()
    return restore !== undefined && this.read<string>(UNDECIDED_KEY) === restore ? restore : undefined
  }

  private get vouchedStores(): readonly string[] {
    return this.read<string[]>(VOUCHED_KEY) ?? []
  }

  /** @throws NotFoundError, and what a write of strong keys throws */
  async acceptBeforeRestore(options: StrongOptions): Promise<void> {
    await this.store.barrier(options)
    const restore = this.parts.latestRestore()
    if (restore === undefined)
      throw new NotFoundError(
        'this mesh was never restored with --whole-mesh: accept saves by their player, world or server',
      )
    await this.write(RESTORE_KEY, restore, options, [UNDECIDED_KEY])
  }

  /**
   * Prepares a restore of the whole mesh. It precedes the record of that restore, so that no server knows one without the
   * other. `filled` are the stores that got the saves of a consistent backup. Returns whether there are any, and all of their saves will load.
   * @throws what a write of strong keys throws
   */
  async prepareRestore(
    restore: string,
    filled: readonly FilledStore[],
    options: StrongOptions,
  ): Promise<boolean> {
    await this.store.barrier(options)
    // The backup may hold saves that its own mesh was still refusing.
    const wasUndecided = this.undecidedRestore !== undefined
    const vouched = filled.filter(({ former }) => !wasUndecided || this.vouchedStores.includes(former))
    // Nobody who made these decisions knew of the saves that followed the backup.
    const former = this.store.list(PREFIX).map(({ key }) => key)
    do await this.write(UNDECIDED_KEY, restore, options, former.splice(0, REMOVED_AT_ONCE))
    while (former.length > 0)
    await this.write(
      VOUCHED_KEY,
      vouched.map(({ identity }) => identity),
      options,
    )
    if (vouched.length === 0) return false
    for (const key of [RESTORE_KEY, CONSISTENT_KEY]) await this.write(key, restore, options)
    return vouched.length === filled.length
  }

  /**
   * Refuses a save that the former mesh may have written after the backup from which this one was restored (invariant F13).
   * No mark tells on which side of the backup it was made, so only a store that the restore has filled vouches for its saves.
   * @throws SaveUnverifiableError unless an operator has accepted the save
   */
  requireOfRestoredMesh(mark: MarkFacts, text: string, storeIdentity?: string): void {
    const restore = this.undecidedRestore
    if (restore === undefined || !predatesRestore(mark, restore)) return
    if (this.isOfConsistentBackup(mark) && this.vouchedStores.includes(storeIdentity ?? '')) return
    this.bind(mark)
    if (this.coversWithoutRestore(mark, false)) return
    this.hasRefusedSave = true
    throw new SaveUnverifiableError(
      { scope: mark.scope, serverId: parseMark(mark.text)!.serverId, mark: text },
      'it is from before the restore of the whole mesh, and may be newer than the backup. Once every game uses the saves of that backup, run `silo-mesh saves accept --before-restore`',
    )
  }

  /** Whether the mark is that of a save which was restored together with the mesh, so that no move has followed it. */
  isOfConsistentBackup(mark: MarkFacts): boolean {
    const restore = this.parts.latestRestore()
    return (
      restore !== undefined && this.read<string>(CONSISTENT_KEY) === restore && predatesRestore(mark, restore)
    )
  }

  /** @throws OverloadedError, and what a write of strong keys throws */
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
    // An expired one that stayed would be in force again if the clocks were set back.
    const expired = keys.filter((key) => !this.valid(key)).slice(0, REMOVED_AT_ONCE)
    if (keys.length - expired.length >= MAX_ACCEPTED)
      throw new OverloadedError(
        `${MAX_ACCEPTED} saves were accepted within 30 days, and no more are remembered`,
      )
    const untilMs = this.parts.checkedClock.latestMs() + STAMP_AHEAD_MS
    await this.write(PREFIX + scope, { untilMs }, options, expired)
  }

  /** Whether any acceptance applies to the save. Accepting all saves of a server does not cover a known outdated copy. */
  covers(mark: MarkFacts, { isOutdated = false } = {}): boolean {
    if (this.coversWithoutRestore(mark, isOutdated)) return true
    const restore = this.parts.latestRestore()
    return restore !== undefined && !this.awaitsDecision && predatesRestore(mark, restore)
  }

  private coversWithoutRestore(mark: MarkFacts, isOutdated: boolean): boolean {
    if (!isOutdated && this.valid(PREFIX + ALL_OF_SERVER + parseMark(mark.text)?.serverId)) return true
    return this.isOfRestoredStore(mark) || this.coversByScope(mark)
  }

  /** Whether an operator has accepted this save by its player or chunk. */
  coversByScope(mark: MarkFacts): boolean {
    const single = this.valid(PREFIX + mark.scope)
    return single !== undefined && (single.mark ?? mark.text) === mark.text
  }

  /** Returns whether the save may load, and binds an acceptance of its scope to it. */
  use(mark: MarkFacts, { isOutdated = false } = {}): boolean {
    this.bind(mark)
    return this.covers(mark, { isOutdated })
  }

  private bind(mark: MarkFacts): void {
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
  }

  /**
   * Whether the acceptance of a restored store covers the save. It does not if the save has become outdated since:
   * either its mark is later than its owner's cutoff, or this server has stored a later save since its own cutoff. An
   * owner without a cutoff is assumed to have been away since the decision, although it may also run an earlier
   * version.
   */
  private isOfRestoredStore({ madeMs, scope, text }: MarkFacts): boolean {
    const decision = this.valid(RESTORED_STORE)
    if (!decision) return false
    this.publishCutoff()
    const { log, serverId } = this.parts
    const owner = parseMark(text)?.serverId
    const ownCutoffMs = this.ownCutoff(decision)
    const cutMs = owner === serverId ? ownCutoffMs : this.publishedCutoff(owner, decision)
    return madeMs <= (cutMs ?? madeMs) && !log.hasLaterSave({ madeMs: ownCutoffMs, scope, text })
  }

  private publishedCutoff(server: string | undefined, { untilMs }: Acceptance): number | undefined {
    const found = this.valid(RESTORED_STORE + server)
    return found?.untilMs === untilMs ? found.cutMs : undefined
  }

  /**
   * Computes this server's running time at the decision, of which it may learn late. If it has restarted since, a crash
   * may have set its running time back to before the published cutoff, and all marks from that start on are later than
   * the decision.
   */
  private ownCutoff(decision: Acceptance): number {
    const { runningTime, serverId } = this.parts
    const published = this.publishedCutoff(serverId, decision)
    const ageMs = Math.max(0, this.parts.checkedClock.latestMs() - decidedMs(decision))
    const [nowMs, sinceStartMs] = [runningTime.nowMs(), runningTime.sinceStartMs()]
    if (ageMs < sinceStartMs) return published ?? Math.floor(nowMs - ageMs)
    return Math.min(published ?? nowMs, Math.ceil(nowMs - sinceStartMs) - 1)
  }

  /**
   * Writes this server's cutoff to the strong keys. After a failure, the next change of the decision or check of a
   * save tries again.
   */
  private publishCutoff(): void {
    const { serverId } = this.parts
    const decision = this.valid(RESTORED_STORE)
    if (!decision || this.isPublishingCutoff) return
    const cutMs = this.ownCutoff(decision)
    if (cutMs === this.publishedCutoff(serverId, decision)) return
    this.isPublishingCutoff = true
    this.write(RESTORED_STORE + serverId, { ...decision, cutMs }, {}).then(
      () => {
        this.isPublishingCutoff = false
        // The decision may have been renewed meanwhile.
        if (this.valid(RESTORED_STORE)?.untilMs !== decision.untilMs) this.publishCutoff()
      },
      () => {
        this.isPublishingCutoff = false
      },
    )
  }

  /** An acceptance suspends a check, so it lapses by whichever clock says so first. */
  private valid(key: string): Acceptance | undefined {
    const found = this.read<Acceptance>(key)
    return found && decidedMs(found) + NUMBER_KEPT_MS > this.parts.checkedClock.latestMs() ? found : undefined
  }

  private read<Value>(key: string): Value | undefined {
    const stored = this.store.get(key)
    return stored && JSON.parse(Buffer.from(stored.value).toString())
  }

  private async write(
    key: string,
    value: Acceptance | string | readonly string[],
    options: StrongOptions,
    removed: readonly string[] = [],
  ): Promise<void> {
    const put = { kind: 'put', key, value: Buffer.from(JSON.stringify(value)), lease: 0 } as const
    const deletes = removed.map((each) => ({ kind: 'delete', key: each }) as const)
    await this.store.transact({ comparisons: [], success: [put, ...deletes] }, options)
  }
}

function decidedMs({ untilMs }: Acceptance): number {
  return untilMs - STAMP_AHEAD_MS
}
