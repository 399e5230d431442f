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
  NO_SENIORITY,
  type Sight,
  type Testimony,
  type Unheard,
} from '../core/store-seniority.js'
import type { ProbedStore, SaveKind, StoreLabel } from '../core/store-uses.js'
import {
  FIRST_VERSION_WITH_TOKENS,
  STORE_LIMIT_MS,
  type StoreWitness,
  type WitnessParts,
} from './store-witness.js'

const LOOK_EVERY_MS = 5_000
const LONGEST_RETRY_MS = 60_000
/** The nodes of a cluster with several primaries show each other's commits a moment later. */
const SECOND_LOOK_MS = 500
/** How long after its start a server's loads wait for its first link. */
const FIRST_LINK_MS = 2_000
/** How long after a new store or link loads wait for its comparison. That is enough to go past one senior whose store hangs. */
const AWAITED_MS = STORE_LIMIT_MS + 4_000

export interface ComparisonParts extends WitnessParts {
  readonly isStopping: () => boolean
  /** Whether the mesh has other members, and this server has yet to catch up with any. */
  readonly awaitsPeers: () => boolean
  readonly hasDeparted: (server: string) => boolean
}

/**
 * Finds out whether this server's stores are those of the senior servers, or only have their identities. It writes a probe, has a
 * senior look for it, and removes it. A second probe goes the other way, because a database that is replicated logically shows the
 * writes of its source, and still takes writes of its own. `core/store-seniority.ts` has the rules.
 */
export class StoreComparison {
  onDisagreement: (() => void) | undefined
  private readonly disagreements = new Map<SaveKind, Disagreement>()
  private readonly failures = new Map<SaveKind, string>()
  /** The identity of each store when it was last compared or opened. */
  private readonly identities = new Map<SaveKind, string | undefined>()
  /** The servers that are heard, with undefined for one that has not answered. A new link removes its server. */
  private readonly greeted = new Map<string, Testimony | undefined>()
  private readonly newlyLinked = new Set<string>()
  private readonly startedMs: number
  private hasNewStore = false
  private isRunning = false
  /** Loads wait for a first comparison, but not for the repetition of one that has failed. */
  private isAwaited = false
  private awaitedUntilMs = 0
  private retry: { readonly atMs: number; readonly afterMs: number } | undefined
  private timer: Timer | undefined
  private hasWarnedOfOlder = false

  constructor(
    private readonly parts: ComparisonParts,
    private readonly witness: StoreWitness,
  ) {
    this.startedMs = this.nowMs()
  }

  get disagreement(): Disagreement | undefined {
    return this.disagreements.values().next().value
  }

  /** The checks that could not be made. They refuse nothing. */
  get unchecked(): string[] {
    return [...this.failures.values(), ...this.ofOlderServers()]
  }

  /** Has a store compared from now on. Its identity is unknown before a login. */
  guard(holds: SaveKind, store: ProbedStore, identity?: string): void {
    const { sinceMs } = this.witness
    this.witness.guard(holds, store, identity)
    const isNew =
      this.witness.sinceMs !== sinceMs ||
      !this.identities.has(holds) ||
      this.identities.get(holds) !== identity
    if (isNew) {
      this.hasNewStore = true
      this.awaitedUntilMs = this.nowMs() + AWAITED_MS
    }
    this.identities.set(holds, identity)
    this.look()
  }

  linkOpened(server: string): void {
    if (this.identities.size === 0) return
    this.newlyLinked.add(server)
    this.parts.environment.scheduler.soon(() => this.look())
  }

  /** Waits, within the limit, for the comparisons that are due. */
  async settled({ signal, timeoutMs }: Limit): Promise<void> {
    const { awaitsPeers, environment } = this.parts
    const isSettled = () => {
      this.look()
      const isDue = (this.isAwaited || this.hasNewStore) && this.nowMs() < this.awaitedUntilMs
      return !isDue && !(awaitsPeers() && this.nowMs() - this.startedMs < FIRST_LINK_MS)
    }
    await holdsWithin(environment, () => signal?.aborted || isSettled(), timeoutMs)
  }

  /** A server that is reached by a route announces itself by no link, so this also runs at an interval. */
  private look(): void {
    const { greeted, newlyLinked, parts } = this
    if (parts.isStopping()) return
    this.timer ??= parts.environment.scheduler.after(LOOK_EVERY_MS, () => {
      this.timer = undefined
      this.look()
    })
    if (this.isRunning) return
    this.warnOfOlderServers()
    const peers = new Set(this.witness.peers)
    for (const server of greeted.keys())
      if (!peers.has(server) || newlyLinked.has(server)) greeted.delete(server)
    newlyLinked.clear()
    const newcomers = [...peers].filter((server) => !greeted.has(server))
    if (newcomers.length > 0) this.awaitedUntilMs = this.nowMs() + AWAITED_MS
    const isRetry = this.retry !== undefined && this.nowMs() >= this.retry.atMs
    this.isAwaited = newcomers.length > 0 || (this.hasNewStore && peers.size > 0)
    const isWhole = this.hasNewStore || isRetry || this.disagreement !== undefined
    this.hasNewStore = false
    if (this.isAwaited || isRetry) void this.run(isWhole ? [...peers] : newcomers, isWhole)
  }

  private async run(servers: readonly string[], isWhole: boolean): Promise<void> {
    const { witness } = this
    this.isRunning = true
    const answers = await witness.greet(servers)
    for (const server of servers) this.greeted.set(server, undefined)
    for (const answer of answers) this.greeted.set(answer.server, answer)
    // A junior newcomer makes the comparison itself.
    if (
      isWhole ||
      answers.length < servers.length ||
      answers.some((each) => isSenior(each, witness.seniority))
    ) {
      await Promise.all([...witness.ofMesh].map(([holds, store]) => this.check(holds, store)))
      const afterMs = Math.min(LONGEST_RETRY_MS, this.retry ? 2 * this.retry.afterMs : LOOK_EVERY_MS)
      const isOpen = this.disagreements.size + this.failures.size > 0
      this.retry = isOpen ? { afterMs, atMs: this.nowMs() + afterMs } : undefined
    }
    this.isRunning = false
    this.isAwaited = false
    this.look()
  }

  private async check(holds: SaveKind, store: ProbedStore): Promise<void> {
    let label: StoreLabel = { place: `the store of ${holds}s` }
    let comparison: Comparison
    try {
      label = await this.limited((signal) => store.label(signal))
      this.identities.set(holds, label.identity)
      comparison = label.identity
        ? await this.probe(store, label.identity, this.unheardFor(holds))
        : { kind: 'agrees' }
    } catch (error) {
      comparison = { kind: 'unchecked', reason: `it fails with ${String(error)}` }
    }
    if (!this.parts.isStopping()) this.conclude(holds, label, comparison)
  }

  /** A server that has disagreed counts until it has left the mesh, since it may be playing on behind a split. */
  private unheardFor(holds: SaveKind): Unheard {
    const opponent = this.disagreements.get(holds)?.server
    const isAway = opponent !== undefined && !this.parts.hasDeparted(opponent) && !this.greeted.get(opponent)
    return {
      silent: [...this.greeted.keys()].filter((server) => !this.greeted.get(server)),
      opponent: isAway ? opponent : undefined,
    }
  }

  private async probe(store: ProbedStore, identity: string, unheard: Unheard): Promise<Comparison> {
    const { tokens } = store
    const { environment, logger } = this.parts
    const own = this.witness.seniority
    const seniors = [...this.greeted.values()].flatMap((each) =>
      each && each.sight !== 'absent' && isSenior(each, own) ? [each] : [],
    )
    if (seniors.length === 0) return compare(own, [], unheard)
    const token = newProbe(environment.clock.wallMs(), environment.random)
    if (!(await this.limited((signal) => tokens.write(token, signal))))
      return {
        kind: 'unchecked',
        reason: 'it takes no probe; grant INSERT and DELETE on its table that ends in _silo_store',
      }
    try {
      const [first, ...others] = seniors.sort(bySeniority)
      const ask = (senior: Testimony) => this.testimonyOf(senior, identity, token)
      const confirm = async (answer: Testimony): Promise<Testimony> =>
        answer.sight === 'seen'
          ? { ...answer, sight: await this.probeBack(answer.server, store, identity) }
          : answer
      const testimonies = [await confirm(await ask(first!))]
      for (const answer of isDecisive(testimonies[0]!, own) ? [] : others.map(ask)) {
        testimonies.push(await confirm(await answer))
        if (isDecisive(testimonies.at(-1)!, own)) break
      }
      const comparison = compare(own, testimonies, unheard)
      const isLost =
        comparison.kind === 'differs' && !(await this.limited((signal) => tokens.has(token, signal)))
      return isLost ? { kind: 'unchecked', reason: 'it has lost the probe, as in a failover' } : comparison
    } finally {
      this.limited((signal) => tokens.remove(token, signal)).catch((error: unknown) =>
        logger.debug({ cause: String(error) }, 'a probe stays in its store until a later check sweeps it'),
      )
    }
  }

  private async testimonyOf(senior: Testimony, identity: string, token: string): Promise<Testimony> {
    const ask = async (): Promise<Testimony> =>
      (await this.witness.ask(senior.server, { step: 'find', identity, token })) ?? {
        ...senior,
        sight: 'unknown',
      }
    const first = await ask()
    if (first.sight !== 'unseen') return first
    await pause(this.parts.environment.scheduler, SECOND_LOOK_MS)
    return ask()
  }

  /** Has a senior write a probe, and says whether this server's store shows it. */
  private async probeBack(senior: string, { tokens }: ProbedStore, identity: string): Promise<Sight> {
    const { clock, random, scheduler } = this.parts.environment
    const token = newProbe(clock.wallMs(), random)
    const ask = async (step: 'write' | 'find' | 'remove') =>
      (await this.witness.ask(senior, { step, identity, token }))?.sight
    const isHere = () => this.limited((signal) => tokens.has(token, signal))
    try {
      if ((await ask('write')) !== 'seen') return 'unknown'
      if (await isHere()) return 'seen'
      await pause(scheduler, SECOND_LOOK_MS)
      if (await isHere()) return 'seen'
      // A failover may have lost the probe on both sides.
      return (await ask('find')) === 'seen' ? 'unseen' : 'unknown'
    } finally {
      void ask('remove')
    }
  }

  private conclude(holds: SaveKind, label: StoreLabel, comparison: Comparison): void {
    const { environment, logger } = this.parts
    if (comparison.kind === 'unchecked') {
      const failure = `${this.parts.serverId} could not check whether ${label.place} is a copy, because ${comparison.reason}`
      if (!this.failures.has(holds)) logger.warn({}, `${failure}. This server keeps trying`)
      this.failures.set(holds, failure)
      return
    }
    this.failures.delete(holds)
    if (comparison.kind === 'differs') this.disagree(holds, { ...label, server: comparison.server })
    else if (this.disagreements.delete(holds) && !this.disagreement) {
      this.witness.sinceMs = Math.floor(environment.clock.wallMs())
      logger.info(
        {},
        'no server disagrees about the stores of saves any more, so this one admits players again',
      )
    }
  }

  private disagree(holds: SaveKind, disagreement: Disagreement): void {
    const isKnown = this.disagreements.get(holds)?.server === disagreement.server
    this.disagreements.set(holds, disagreement)
    this.witness.sinceMs = NO_SENIORITY
    if (isKnown) return
    const { message, remedy } = refusalOfCopy(disagreement)
    this.parts.logger.error({}, `${message}. ${remedy}`)
    this.onDisagreement?.()
  }

  private ofOlderServers(): string[] {
    const older = this.identities.size > 0 ? this.parts.serversBefore(FIRST_VERSION_WITH_TOKENS) : []
    if (older.length === 0) return []
    return [
      `the stores of ${older.join(', ')} cannot be checked for being copies before an upgrade to ${FIRST_VERSION_WITH_TOKENS}`,
    ]
  }

  private warnOfOlderServers(): void {
    if (this.hasWarnedOfOlder) return
    for (const text of this.ofOlderServers()) {
      this.hasWarnedOfOlder = true
      this.parts.logger.warn({}, text)
    }
  }

  private limited<Result>(work: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    return withTimeLimit(this.parts.environment.scheduler, STORE_LIMIT_MS, work)
  }

  private nowMs(): number {
    return this.parts.environment.clock.monotonicMs()
  }
}
