import {
  NoQuorumError,
  SaveCallbackError,
  SaveStoreForeignError,
  SaveStoreReplacedError,
} from '../../base/model/errors.js'
import { holdsWithin } from '../../base/util/deadline.js'
import { withTimeLimit } from '../../base/util/time-limit.js'
import type { StrongOptions } from '../../consensus/group/strong-keys.js'
import { scopeOfKey } from '../../durable/checkpoints/scope.js'
import { LiveWrites } from '../copies/live-writes.js'
import { type ComparisonParts, StoreComparison } from '../copies/store-comparison.js'
import { TokenService } from '../copies/token-service.js'
import {
  judgeLoad,
  type Load,
  refusalOfCopy,
  type Step,
  type StepResults,
  type StoreChoice,
  type Verdict,
} from '../core/store-admission.js'
import { describeUnidentified, REMEDY_OF_UNIDENTIFIED, type StoreRefusal } from '../core/store-refusals.js'
import type { OpenedStore, SaveKind, StoreLabel } from '../core/store-uses.js'
import { type KnownStores, REPLACED_STORES_FEATURE } from './known-stores.js'

const FORMER_READ_MS = 1_000
const FIRST_LOGIN_WAIT_MS = 2_000
/** How long a load waits for a majority once an earlier one has waited in vain. */
const MAJORITY_MS = 1_000

export interface AdmissionParts extends ComparisonParts {
  readonly clusterId: string
  /** Whether this server has the strong keys, or is about to found them. */
  readonly expectsGroup: () => boolean
  /** Whether this server can write strong keys. */
  readonly canWrite: () => boolean
  /** Whether this server has never been part of its mesh before this start. */
  readonly isNew: boolean
  readonly hasLinkWithFeature: (feature: string) => boolean
}

type Wait = { readonly signal: AbortSignal; readonly timeoutMs: number }

/**
 * Admits or refuses the stores of each load. It performs the steps that `../core/store-admission.ts` asks for, and acts
 * on the verdict. A *seal* is a token that an operator's choice leaves in a store, and that its other copies lack.
 */
export class StoreAdmission {
  readonly tokenService: TokenService
  readonly comparison: StoreComparison
  readonly liveWrites: LiveWrites
  /** By kind, the latest load if it was refused, with the results of its steps. */
  private readonly refused = new Map<SaveKind, { readonly load: Load; readonly results: StepResults }>()
  private readonly claimed = new Map<SaveKind, StoreChoice>()
  /** The runs of steps that are under way, by kind and store. Each belongs to one load. */
  private readonly inquiries = new Map<string, Promise<StepResults>>()
  private readonly admitted = new Set<SaveKind>()
  /** By kind, the latest load that was admitted. */
  private readonly lastAdmitted = new Map<SaveKind, Load>()
  private readonly warnedOfUnidentified = new Set<SaveKind>()
  private hasAwaitedGroup = false
  private hasAwaitedRecords = false
  private lacksMajority = false

  constructor(
    private readonly parts: AdmissionParts,
    private readonly known: KnownStores,
  ) {
    // A server that has admitted players may have saves that a sealed copy lacks, so it ignores the seal when it answers probes.
    this.tokenService = new TokenService(parts, (holds) =>
      this.admitted.has(holds) ? undefined : known.choiceOf(holds),
    )
    this.comparison = new StoreComparison(parts, this.tokenService)
    this.liveWrites = new LiveWrites(parts, this.tokenService)
  }

  /** Why this server refuses logins or chunks for their stores, as far as that still holds. */
  get refusals(): StoreRefusal[] {
    const { disagreement } = this.comparison
    if (disagreement) return [refusalOfCopy(disagreement)]
    return [...this.refused.values()].flatMap(({ results, load }) => {
      const next = this.judge(load, results)
      return typeof next === 'object' && 'refusal' in next ? [next.refusal] : []
    })
  }

  /** Calls back when open sessions have to be admitted again. */
  watch(listener: () => void): void {
    this.known.watch(listener)
    this.comparison.onDisagreement = listener
  }

  /** @throws SaveCallbackError, SaveStoreForeignError, SaveStoreReplacedError */
  async admitLogin(
    scope: string,
    labels: readonly OpenedStore[],
    options: Wait & Omit<Load, 'holds' | 'labels'>,
  ): Promise<void> {
    const { onlyMeshStore, signal, timeoutMs } = options
    const load = { holds: kindOf(scope), labels, onlyMeshStore }
    const wait = { signal, timeoutMs }
    if (labels.some(({ identity }) => identity)) await this.awaitLocalFacts(scope, load, wait)
    const key = `${load.holds} ${labels.at(-1)?.identity}`
    for (let results: StepResults = {}; ; ) {
      // Loads that overlap share one inquiry, or they would rely on a choice that is yet to be withdrawn.
      const pending = this.inquiries.get(key)
      if (pending) {
        // An error belongs to the load that began the inquiry, which may just have been aborted.
        results = await pending.catch(() => ({}))
        continue
      }
      const next = this.judge(load, results)
      if (typeof next === 'object') {
        this.conclude(scope, load, results, next)
        if (onlyMeshStore) this.lastAdmitted.set(load.holds, load)
        return this.reportLeftBehind(scope, labels)
      }
      const inquiry: Promise<StepResults> = this.inquire(load, results, wait).finally(() =>
        this.inquiries.delete(key),
      )
      this.inquiries.set(key, inquiry)
      results = await inquiry
    }
  }

  /** The store of the latest login of this kind, if that has an identity and would be admitted again without any inquiry. */
  admittedStore(scope: string): StoreLabel | undefined {
    const last = this.lastAdmitted.get(kindOf(scope))
    const store = last?.labels.at(-1)
    if (!last || !store?.identity) return undefined
    const next = this.judge({ ...last, labels: [store] }, {})
    return typeof next === 'object' && next.kind === 'admit' ? store : undefined
  }

  /** Leaves `admittedStore` undefined until the next login has read its save. */
  forgetAdmitted(scope: string): void {
    this.lastAdmitted.delete(kindOf(scope))
  }

  /** Judges by what is known already, as for a session that is open. @throws SaveStoreForeignError, SaveStoreReplacedError */
  admit(scope: string, labels: readonly OpenedStore[]): void {
    const load = { holds: kindOf(scope), labels }
    // Only `onlyMeshStore` needs steps.
    this.conclude(scope, load, {}, this.judge(load, {}) as Verdict)
  }

  /** Records an operator's choice of a store, and resolves to whether a seal was written. @throws as `KnownStores.choose` */
  async choose(holds: SaveKind, identity: string, options: StrongOptions): Promise<boolean> {
    let seal: string | undefined
    await this.known.choose(holds, identity, options, async () => {
      seal = await this.liveWrites.seal(identity)
      return seal
    })
    return seal !== undefined
  }

  private judge(load: Load, results: StepResults): Verdict | Step {
    const { known, parts } = this
    const facts = {
      ...known.memory,
      clusterId: parts.clusterId,
      serverId: parts.serverId,
      hasGroup: parts.expectsGroup(),
      isNew: parts.isNew,
      choice: known.choiceOf(load.holds),
      otherChoice: known.choiceOf(load.holds === 'player' ? 'world' : 'player'),
      claimed: this.claimed.get(load.holds),
      disagreement: this.comparison.disagreement,
      isAllowedFormer: (identity: string) => known.isAllowedFormer(identity),
      present: () => known.listShared(),
    }
    return judgeLoad(load, facts, results)
  }

  /**
   * Waits for the mesh's records of its stores, which a new server lacks, and for the check for copies.
   * @throws SaveCallbackError
   */
  private async awaitLocalFacts(
    scope: string,
    { holds, labels, onlyMeshStore }: Load,
    wait: Wait,
  ): Promise<void> {
    const { canWrite, environment, expectsGroup, hasLinkWithFeature, isNew } = this.parts
    const until = (isMet: () => boolean) =>
      holdsWithin(environment, () => wait.signal.aborted || isMet(), wait.timeoutMs)
    const isInformed = () => this.known.restored.length > 0 || !hasLinkWithFeature(REPLACED_STORES_FEATURE)
    await until(isInformed)
    if (!isInformed())
      throw new SaveCallbackError(
        `the save of ${scope} cannot be loaded yet: the mesh was restored, and this server has not learnt from the Raft group which store of saves is the restored one; try again`,
      )
    // A peer may be founding the group just now. A mesh that never has one waits only once, and a lone server not at all.
    if (isNew && onlyMeshStore && !this.hasAwaitedGroup && this.parts.heardServers().length > 0) {
      await until(expectsGroup)
      this.hasAwaitedGroup ||= !wait.signal.aborted
    }
    if (isNew && canWrite() && !this.hasAwaitedRecords) {
      await this.known.catchUp({ ...wait, timeoutMs: FIRST_LOGIN_WAIT_MS })
      this.hasAwaitedRecords = true
    }
    const { identity, probed } = labels.at(-1)!
    if (!identity || !probed) return
    this.tokenService.noteOpened(identity, probed)
    if (!onlyMeshStore) return
    this.comparison.guard(holds, probed, identity)
    await this.comparison.settled(wait)
  }

  private async inquire(load: Load, before: StepResults, wait: Wait): Promise<StepResults> {
    let results = before
    for (let next = this.judge(load, results); typeof next === 'string'; next = this.judge(load, results))
      results = { ...results, ...(await this.performStep(next, load, results, wait)) }
    return results
  }

  private async performStep(step: Step, load: Load, results: StepResults, wait: Wait): Promise<StepResults> {
    const { known } = this
    const { clusterId } = this.parts
    const { holds } = load
    const store = load.labels.at(-1)!
    switch (step) {
      case 'read-former': {
        const former = load.labels.at(-2)!
        return {
          former: {
            identity: former.identity!,
            mesh: await callStore(former, former.meshOf?.(undefined, wait.signal)),
          },
        }
      }
      case 'read-mesh':
        return { mesh: (await callStore(store, store.meshOf?.(undefined, wait.signal))) ?? null }
      case 'ask-majority': {
        const timeoutMs = this.lacksMajority ? Math.min(wait.timeoutMs, MAJORITY_MS) : wait.timeoutMs
        this.lacksMajority = !(await known.catchUp({ ...wait, timeoutMs }))
        return { hasMajority: !this.lacksMajority }
      }
      case 'choose':
        try {
          const isStillDue = () => this.judge(load, results) === 'choose'
          return { ownRevision: await known.chooseFirst(holds, store.identity!, isStillDue, wait) }
        } catch (error) {
          if (error instanceof NoQuorumError) return { hasMajority: false }
          throw error
        }
      case 'find-seal': {
        const token = known.choiceOf(holds)!.seal!
        return {
          seal: {
            token,
            isLacking: (await callStore(store, store.probed?.tokens.has(token, wait.signal))) === false,
          },
        }
      }
      case 'claim':
        return { claimant: (await callStore(store, store.meshOf?.(clusterId, wait.signal))) ?? clusterId }
      case 'withdraw':
        await known.withdraw(holds, wait)
        return { mesh: results.claimant!, ownRevision: undefined }
    }
  }

  private conclude(scope: string, load: Load, results: StepResults, verdict: Verdict): void {
    const { holds, labels } = load
    const store = labels.at(-1)
    if (verdict.kind === 'needs-majority')
      throw new SaveCallbackError(
        `this new server cannot tell whether ${store!.place} is that of its mesh until a majority of the keepers answers. A new mesh also waits for all of the founder's peers; try again`,
      )
    if ('refusal' in verdict) {
      this.refused.set(holds, { load, results })
      const text = `${verdict.refusal.message}. ${verdict.refusal.remedy}`
      throw verdict.kind === 'replaced'
        ? new SaveStoreReplacedError(`the save of ${scope} is refused: ${text}`)
        : new SaveStoreForeignError(text)
    }
    if (verdict.kind === 'admit-claimed')
      this.claimed.set(holds, { ...this.known.choiceOf(holds)!, identity: store!.identity! })
    if (load.onlyMeshStore || !this.refused.get(holds)?.load.onlyMeshStore) this.refused.delete(holds)
    this.admitted.add(holds)
    this.known.record(holds, labels, load.onlyMeshStore === false)
    const message = store && describeUnidentified(store)
    if (!message || this.warnedOfUnidentified.has(holds)) return
    this.warnedOfUnidentified.add(holds)
    this.parts.logger.warn({}, `${message}. ${REMEDY_OF_UNIDENTIFIED}`)
  }

  /**
   * Warns if the former store has a second save of this id, as after a merge of two meshes. It reads that store only
   * after such a merge.
   */
  private async reportLeftBehind(scope: string, labels: readonly OpenedStore[]): Promise<void> {
    const { environment, logger } = this.parts
    const findUnmoved = labels.length === 1 ? labels[0]!.findUnmoved : undefined
    if (!findUnmoved || !this.known.hasAllowedFormer) return
    try {
      const former = await withTimeLimit(environment.scheduler, FORMER_READ_MS, findUnmoved)
      if (former)
        logger.warn(
          { scope },
          `${scope} has a save here, so its other one stays behind in ${former.place}. Unless it has moved while that store was read-only, give its items by hand (docs/operations/support.md), and delete it there`,
        )
    } catch (error) {
      logger.warn(
        { scope, cause: String(error) },
        'the former store has not said whether it has another save of this id',
      )
    }
  }
}

const kindOf = (scope: string): SaveKind => ('player' in scopeOfKey(scope) ? 'player' : 'world')

async function callStore<Result>(
  { place }: OpenedStore,
  call: Promise<Result> | undefined,
): Promise<Result | undefined> {
  try {
    return await call
  } catch (cause) {
    throw new SaveCallbackError(`${place} is out of reach: ${String(cause)}; try again`, { cause })
  }
}
