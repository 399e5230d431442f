import { newProbe } from '../../base/model/store-token.js'
import type { Timer } from '../../base/ports/environment.js'
import { holdsWithin, type Limit, pause } from '../../base/util/deadline.js'
import { withTimeLimit } from '../../base/util/time-limit.js'
import { type Disagreement, refusalOfCopy } from '../core/store-admission.js'
import {
  bySeniority,
  type Comparison,
  compare,
  isDecisive,
  isSenior,
  type MissingReplies,
  NO_SENIORITY,
  type ProbeReply,
  type ProbeResult,
} from '../core/store-seniority.js'
import type { ProbedStore, SaveKind, StoreLabel } from '../core/store-uses.js'
import { STORE_LIMIT_MS, type TokenService, type TokenServiceParts } from './token-service.js'

const CHECK_EVERY_MS = 5_000
const LONGEST_RETRY_MS = 60_000
/**
 * The delay before a missing probe is sought again, since the nodes of a cluster with several primaries show commits a
 * moment late.
 */
const SECOND_READ_DELAY_MS = 500
/** How long after its start a server's loads wait for its first link. */
const FIRST_LINK_MS = 2_000
/**
 * How long loads wait for the comparison that a new store or link causes. It is enough to get past one senior whose
 * store hangs.
 */
const MAX_LOAD_WAIT_MS = STORE_LIMIT_MS + 4_000

export interface ComparisonParts extends TokenServiceParts {
  readonly isStopping: () => boolean
  /** Whether the mesh has other members, and this server has yet to catch up with any. */
  readonly awaitsPeers: () => boolean
  readonly hasDeparted: (server: string) => boolean
}

/**
 * Finds out whether this server uses the same stores of saves as its *seniors*, the servers that started before it, or
 * only copies with the same identities. It writes a *probe*, which is a random token, has a senior look for it, and
 * removes it. A second probe goes the other way, because a logical replica shows the writes of its source and still
 * takes writes of its own. `core/store-seniority.ts` has the rules.
 */
export class StoreComparison {
  onDisagreement: (() => void) | undefined
  private readonly disagreements = new Map<SaveKind, Disagreement>()
  private readonly failures = new Map<SaveKind, string>()
  /** The identity of each store when it was last compared or opened. */
  private readonly identities = new Map<SaveKind, string | undefined>()
  /**
   * Each reachable server's reply to the greeting, which tells its seniority, or undefined if it gave none. A new link
   * removes the entry.
   */
  private readonly greeted = new Map<string, ProbeReply | undefined>()
  private readonly newlyLinked = new Set<string>()
  private readonly startedMs: number
  private hasNewStore = false
  private isRunning = false
  /** Loads wait for a first comparison, but not for the repetition of one that has failed. */
  private isAwaited = false
  private awaitedUntilMs = 0
  private retry: { readonly atMs: number; readonly afterMs: number } | undefined
  private timer: Timer | undefined

  constructor(
    private readonly parts: ComparisonParts,
    private readonly tokenService: TokenService,
  ) {
    this.startedMs = this.nowMs()
  }

  get disagreement(): Disagreement | undefined {
    return this.disagreements.values().next().value
  }

  /** Describes the checks that could not be made. Such a check causes no refusal. */
  get unchecked(): string[] {
    return [...this.failures.values()]
  }

  /** Includes a store in all comparisons from now on. Its identity is unknown before a login. */
  guard(kind: SaveKind, store: ProbedStore, identity?: string): void {
    const { sinceMs } = this.tokenService
    this.tokenService.guard(kind, store, identity)
    const isNew =
      this.tokenService.sinceMs !== sinceMs ||
      !this.identities.has(kind) ||
      this.identities.get(kind) !== identity
    if (isNew) {
      this.hasNewStore = true
      this.awaitedUntilMs = this.nowMs() + MAX_LOAD_WAIT_MS
    }
    this.identities.set(kind, identity)
    this.runIfDue()
  }

  linkOpened(server: string): void {
    if (this.identities.size === 0) return
    this.newlyLinked.add(server)
    this.parts.environment.scheduler.soon(() => this.runIfDue())
  }

  /** Waits, within the limit, for the comparisons that are due. */
  async settled({ signal, timeoutMs }: Limit): Promise<void> {
    const { awaitsPeers, environment } = this.parts
    const isSettled = () => {
      this.runIfDue()
      const isDue = (this.isAwaited || this.hasNewStore) && this.nowMs() < this.awaitedUntilMs
      return !isDue && !(awaitsPeers() && this.nowMs() - this.startedMs < FIRST_LINK_MS)
    }
    await holdsWithin(environment, () => signal?.aborted || isSettled(), timeoutMs)
  }

  /**
   * Starts a comparison if a store or peer is new, or a retry is due. It also runs on a timer, because a routed peer
   * opens no link.
   */
  private runIfDue(): void {
    const { greeted, newlyLinked, parts } = this
    if (parts.isStopping()) return
    this.timer ??= parts.environment.scheduler.after(CHECK_EVERY_MS, () => {
      this.timer = undefined
      this.runIfDue()
    })
    if (this.isRunning) return
    const peers = new Set(this.tokenService.peers)
    for (const server of greeted.keys())
      if (!peers.has(server) || newlyLinked.has(server)) greeted.delete(server)
    newlyLinked.clear()
    const newcomers = [...peers].filter((server) => !greeted.has(server))
    if (newcomers.length > 0) this.awaitedUntilMs = this.nowMs() + MAX_LOAD_WAIT_MS
    const isRetry = this.retry !== undefined && this.nowMs() >= this.retry.atMs
    this.isAwaited = newcomers.length > 0 || (this.hasNewStore && peers.size > 0)
    const isFullCheck = this.hasNewStore || isRetry || this.disagreement !== undefined
    this.hasNewStore = false
    if (this.isAwaited || isRetry) void this.run(isFullCheck ? [...peers] : newcomers, isFullCheck)
  }

  private async run(servers: readonly string[], isFullCheck: boolean): Promise<void> {
    const { tokenService } = this
    this.isRunning = true
    const answers = await tokenService.greet(servers)
    for (const server of servers) this.greeted.set(server, undefined)
    for (const answer of answers) this.greeted.set(answer.server, answer)
    // A new peer that started later than this server makes the comparison itself.
    if (
      isFullCheck ||
      answers.length < servers.length ||
      answers.some((each) => isSenior(each, tokenService.seniority))
    ) {
      await Promise.all([...tokenService.meshStores].map(([kind, store]) => this.check(kind, store)))
      const afterMs = Math.min(LONGEST_RETRY_MS, this.retry ? 2 * this.retry.afterMs : CHECK_EVERY_MS)
      const isOpen = this.disagreements.size + this.failures.size > 0
      this.retry = isOpen ? { afterMs, atMs: this.nowMs() + afterMs } : undefined
    }
    this.isRunning = false
    this.isAwaited = false
    this.runIfDue()
  }

  private async check(kind: SaveKind, store: ProbedStore): Promise<void> {
    let label: StoreLabel = { place: `the store of ${kind}s` }
    let comparison: Comparison
    try {
      label = await this.withStoreTimeout((signal) => store.label(signal))
      this.identities.set(kind, label.identity)
      comparison = label.identity
        ? await this.probe(store, label.identity, this.missingRepliesFor(kind))
        : { kind: 'agrees' }
    } catch (error) {
      comparison = { kind: 'unchecked', reason: `it fails with ${String(error)}` }
    }
    if (!this.parts.isStopping()) this.conclude(kind, label, comparison)
  }

  /** A server that has disagreed counts until it has left the mesh, since it may be playing on behind a split. */
  private missingRepliesFor(kind: SaveKind): MissingReplies {
    const disagreeingServer = this.disagreements.get(kind)?.server
    const isAway =
      disagreeingServer !== undefined &&
      !this.parts.hasDeparted(disagreeingServer) &&
      !this.greeted.get(disagreeingServer)
    return {
      silent: [...this.greeted.keys()].filter((server) => !this.greeted.get(server)),
      disagreeingServer: isAway ? disagreeingServer : undefined,
    }
  }

  private async probe(store: ProbedStore, identity: string, missing: MissingReplies): Promise<Comparison> {
    const { tokens } = store
    const { environment, logger } = this.parts
    const own = this.tokenService.seniority
    const seniors = [...this.greeted.values()].flatMap((each) =>
      each && each.result !== 'absent' && isSenior(each, own) ? [each] : [],
    )
    if (seniors.length === 0) return compare(own, [], missing)
    const token = newProbe(environment.clock.wallMs(), environment.random)
    if (!(await this.withStoreTimeout((signal) => tokens.write(token, signal))))
      return {
        kind: 'unchecked',
        reason: 'it takes no probe; grant INSERT and DELETE on its table that ends in _silo_store',
      }
    try {
      const [first, ...others] = seniors.sort(bySeniority)
      const ask = (senior: ProbeReply) => this.askToFind(senior, identity, token)
      const confirm = async (answer: ProbeReply): Promise<ProbeReply> =>
        answer.result === 'seen'
          ? { ...answer, result: await this.probeBack(answer.server, store, identity) }
          : answer
      const replies = [await confirm(await ask(first!))]
      for (const answer of isDecisive(replies[0]!, own) ? [] : others.map(ask)) {
        replies.push(await confirm(await answer))
        if (isDecisive(replies.at(-1)!, own)) break
      }
      const comparison = compare(own, replies, missing)
      const isLost =
        comparison.kind === 'differs' && !(await this.withStoreTimeout((signal) => tokens.has(token, signal)))
      return isLost ? { kind: 'unchecked', reason: 'it has lost the probe, as in a failover' } : comparison
    } finally {
      this.withStoreTimeout((signal) => tokens.remove(token, signal)).catch((error: unknown) =>
        logger.debug({ cause: String(error) }, 'a probe stays in its store until a later check sweeps it'),
      )
    }
  }

  private async askToFind(senior: ProbeReply, identity: string, token: string): Promise<ProbeReply> {
    const ask = async (): Promise<ProbeReply> =>
      (await this.tokenService.ask(senior.server, { step: 'find', identity, token })) ?? {
        ...senior,
        result: 'unknown',
      }
    const first = await ask()
    if (first.result !== 'unseen') return first
    await pause(this.parts.environment.scheduler, SECOND_READ_DELAY_MS)
    return ask()
  }

  /** Has a senior write a probe, and says whether this server's store shows it. */
  private async probeBack(senior: string, { tokens }: ProbedStore, identity: string): Promise<ProbeResult> {
    const { clock, random, scheduler } = this.parts.environment
    const token = newProbe(clock.wallMs(), random)
    const ask = async (step: 'write' | 'find' | 'remove') =>
      (await this.tokenService.ask(senior, { step, identity, token }))?.result
    const isHere = () => this.withStoreTimeout((signal) => tokens.has(token, signal))
    try {
      if ((await ask('write')) !== 'seen') return 'unknown'
      if (await isHere()) return 'seen'
      await pause(scheduler, SECOND_READ_DELAY_MS)
      if (await isHere()) return 'seen'
      // A failover may have lost the probe on both sides.
      return (await ask('find')) === 'seen' ? 'unseen' : 'unknown'
    } finally {
      void ask('remove')
    }
  }

  private conclude(kind: SaveKind, label: StoreLabel, comparison: Comparison): void {
    const { environment, logger } = this.parts
    if (comparison.kind === 'unchecked') {
      const failure = `${this.parts.serverId} could not check whether ${label.place} is a copy, because ${comparison.reason}`
      if (!this.failures.has(kind))
        logger.warn({}, `${failure}. This server keeps trying, and you need not act if a peer is merely away`)
      this.failures.set(kind, failure)
      return
    }
    this.failures.delete(kind)
    if (comparison.kind === 'differs') this.disagree(kind, { ...label, server: comparison.server })
    else if (this.disagreements.delete(kind) && !this.disagreement) {
      this.tokenService.sinceMs = Math.floor(environment.clock.wallMs())
      logger.info(
        {},
        'no server disagrees about the stores of saves any more, so this one admits players again',
      )
    }
  }

  private disagree(kind: SaveKind, disagreement: Disagreement): void {
    const isKnown = this.disagreements.get(kind)?.server === disagreement.server
    this.disagreements.set(kind, disagreement)
    this.tokenService.sinceMs = NO_SENIORITY
    if (isKnown) return
    const { message, remedy } = refusalOfCopy(disagreement)
    this.parts.logger.error({}, `${message}. ${remedy}`)
    this.onDisagreement?.()
  }

  private withStoreTimeout<Result>(work: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    return withTimeLimit(this.parts.environment.scheduler, STORE_LIMIT_MS, work)
  }

  private nowMs(): number {
    return this.parts.environment.clock.monotonicMs()
  }
}
