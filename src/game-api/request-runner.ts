import * as v from 'valibot'
import {
  DiskFullError,
  InvalidArgumentError,
  JournalFailedError,
  NotRunningError,
  OutcomeUnknownError,
  SiloMeshError,
} from '../base/model/errors.js'
import { contentHash } from '../base/util/content-hash.js'
import { partitionOfWorld, SHARED_PARTITION } from '../durable/commit/partitions.js'
import type { DiskHealth } from '../durable/health/disk-health.js'
import { DiskStalledError } from '../durable/health/disk-watch.js'
import type { JournalledRequest } from '../durable/requests/journalled-request.js'
import { MAX_REQUEST_OPERATIONS } from '../durable/requests/request-part.js'
import type { Partition } from '../state/partition/partition.js'
import { callerOf, DEFERRED, DeferredWaits } from './deferred-waits.js'
import { EarlyLoans } from './early-loans.js'
import {
  check,
  clientName,
  described,
  instanceId,
  integer,
  level,
  MAX_GAME_WAIT_MS,
  timeoutMs,
} from './fields.js'
import type { Changes, Operation, Services } from './operation.js'
import { inSession } from './operations/saves.js'
import { OPERATIONS } from './operations.js'
import { fencedInstance, problemOf, Refusal } from './problem.js'

/** Once the answer to a request has this many characters, its remaining operations are refused. */
export const MAX_ANSWER_LENGTH = 8 * 1024 * 1024

export const requestSchema = v.strictObject({
  client: v.exactOptional(clientName),
  instance: v.exactOptional(instanceId),
  sequence: v.exactOptional(integer(1, Number.MAX_SAFE_INTEGER)),
  operations: v.array(v.unknown()),
  level: v.exactOptional(level),
  timeoutMs,
  deferAfterMs: v.exactOptional(
    described(
      integer(0, MAX_GAME_WAIT_MS),
      'How long waits for rights may hold up a numbered request. An operation that still waits then is deferred.',
    ),
  ),
})

type GameRequest = v.InferOutput<typeof requestSchema>
type Input = v.InferOutput<Operation['schema']>
type OfKind<Kind> = Extract<Operation, { kind: Kind }>

/** Runs the requests of games: those of one client in turn, and each of them once however often it is sent. */
export class RequestRunner {
  /** The end of each client's queue, while it has requests in progress. Beyond `MAX_GAME_REQUESTS`, requests are refused. */
  private readonly queues = new Map<string, Promise<unknown>>()

  private readonly earlyLoans = { count: 0 }

  private readonly deferredWaits: DeferredWaits

  constructor(private readonly services: Services) {
    this.deferredWaits = new DeferredWaits(services)
  }

  /** The number of a client's last request, or 0. It waits for a request that is still in progress. */
  lastSequence(client: string): Promise<number> {
    return this.inTurn(
      client,
      async () => this.services.core.durableState.requests.last(client)?.sequence ?? 0,
    )
  }

  /**
   * Gives a client's name to an instance, which fences all others, and returns the number of its last request. The claim
   * is journalled as an empty request, so it takes a number and outlasts a restart.
   * @throws NotRunningError, DiskFullError, JournalFailedError, OverloadedError
   */
  claim(client: string, instance: string): Promise<number> {
    return this.inTurn(client, async () => {
      const { requests } = this.services.core.durableState
      const last = requests.last(client)
      const id =
        last?.instance === instance
          ? last
          : { client, sequence: (last?.sequence ?? 0) + 1, digest: '', instance }
      await requests.open(id).durable()
      return id.sequence
    })
  }

  /**
   * Returns the answer to the body of a request, as JSON, once its writes are durable.
   * @throws InvalidArgumentError, Refusal: nothing was applied.
   * @throws NotRunningError, DiskFullError, JournalFailedError, OverloadedError: a repeat resumes the request.
   */
  async answer(body: Uint8Array, parsed: unknown): Promise<string> {
    const request = check(requestSchema, parsed)
    const { client, instance, operations, sequence } = request
    if (operations.length > MAX_REQUEST_OPERATIONS)
      throw new Refusal(
        'TOO_LARGE',
        `${operations.length} operations, and a request may have ${MAX_REQUEST_OPERATIONS}; send several requests`,
      )
    const loans = new EarlyLoans(this.services, operations, this.earlyLoans)
    if (client === undefined && sequence === undefined)
      return new Attempt(this.services, request, loans, this.deferredWaits).run()
    if (client === undefined || sequence === undefined)
      throw new InvalidArgumentError('client and sequence: give both, or neither if the request only reads')
    const { disk } = this.services.core
    disk.requireNotStuck()
    const answering = this.inTurn(client, () => {
      const { requests } = this.services.core.durableState
      const { digest, instance: holder = instance, sequence: last = 0 } = requests.last(client) ?? {}
      if (instance !== undefined && instance !== holder) throw fencedInstance(client)
      const id = { client, sequence, digest: contentHash(body), instance: holder }
      const next = `the next request of ${client} is number ${last + 1}`
      if (sequence > last + 1)
        throw new Refusal('SEQUENCE_GAP', `this server does not know request ${sequence - 1}; ${next}`)
      if (sequence < last || (sequence === last && digest !== id.digest))
        throw new Refusal('SEQUENCE_REUSED', `number ${sequence} was used for another request; ${next}`)
      const journal = requests.open(id)
      return new Attempt(this.services, request, loans, this.deferredWaits, journal, sequence === last).run()
    })
    return disk.unlessStuck(answering)
  }

  private inTurn<Result>(client: string, task: () => Promise<Result>): Promise<Result> {
    const result = (this.queues.get(client) ?? Promise.resolve()).then(task)
    const leave = () => {
      if (this.queues.get(client) === end) this.queues.delete(client)
    }
    const end: Promise<void> = result.then(leave, leave)
    this.queues.set(client, end)
    return result
  }
}

/**
 * Whether an operation that a stalled disk has refused interrupts its request, which the client then repeats until the server is back, so
 * that no session fails. A login is refused instead, since its player should go elsewhere. So is everything on a slow disk, which may keep
 * the server aside for good, while the client's confirmations would wait behind the request.
 */
function awaitsDisk(entry: unknown, { isSlow }: DiskHealth): boolean {
  const { ifStranded, op } = entry as { readonly ifStranded?: unknown; readonly op?: unknown }
  const isLogin = op === 'saves.open' && ifStranded !== true
  return !isLogin && !isSlow
}

/** One pass over the operations of a request. It skips those whose outcome an earlier attempt has recorded. */
class Attempt {
  /** The partitions that one request has written, until it is answered. */
  private readonly written = new Set<Partition>()
  private answerLength = 0
  /** The timeouts of a request's borrowing run together, so that a split stalls a client once and not for each take. */
  private borrowedMs = 0
  /** The callers that have a deferred operation in this request, behind which their others wait. */
  private readonly deferredCallers = new Set<string | undefined>()
  /** The callers whose deferred wait has timed out. Their timeouts run together too, so their later operations do not wait. */
  private readonly timedOutCallers = new Set<string | undefined>()

  constructor(
    private readonly services: Services,
    private readonly request: GameRequest,
    private readonly earlyLoans: EarlyLoans,
    private readonly deferredWaits: DeferredWaits,
    /** Undefined for a request without an id, which may not write. */
    private readonly journal?: JournalledRequest,
    private readonly isRepeat = false,
  ) {}

  async run(): Promise<string> {
    const outcomes = await this.applyAll().finally(() => this.earlyLoans.end())
    await this.journal?.durable()
    // A game may store a save as soon as it has the answer (invariant G8).
    if (this.journal) await this.services.core.durableState.ledger?.beforeSave()
    const reached = this.request.level === undefined ? '' : `,"reached":${await this.reachLevel()}`
    return `{"results":[${outcomes.join(',')}]${reached}}`
  }

  private async applyAll(): Promise<string[]> {
    const outcomes: string[] = []
    for (const [index, entry] of this.request.operations.entries()) {
      const step = this.journal?.outcomeOf(index) ?? this.step(index, entry)
      const outcome = typeof step === 'string' ? step : await step
      if (outcome === DEFERRED) this.deferredCallers.add(callerOf(entry))
      outcomes.push(outcome)
      this.answerLength += outcome.length
    }
    return outcomes
  }

  private step(index: number, entry: unknown): string | Promise<string> {
    if (this.deferredCallers.size > 0 && this.deferredCallers.has(callerOf(entry))) return this.defer(index)
    const name = (entry as { readonly op?: unknown } | null)?.op
    const operation = OPERATIONS.get(name as string)
    // A refusal is an outcome too. A later version that resumes this request might otherwise accept the operation.
    const refuse = (error: unknown) => {
      if (error instanceof DiskStalledError && awaitsDisk(entry, this.services.core.disk.health)) throw error
      if (operation?.kind === 'repeatable') return this.failure(index, error)
      this.earlyLoans.outdatePlan()
      return this.refused(index, error)
    }
    try {
      if (!operation)
        throw new InvalidArgumentError(
          typeof name === 'string'
            ? `op: there is no operation ${name}`
            : 'op: the name of an operation is required',
        )
      const input = check(operation.schema, entry)
      const outcome = this.perform(index, operation, input)
      return typeof outcome === 'string' ? outcome : outcome.catch(refuse)
    } catch (error) {
      return refuse(error)
    }
  }

  private perform(index: number, operation: Operation, input: Input): string | Promise<string> {
    const { journal, services } = this
    if (this.answerLength > MAX_ANSWER_LENGTH)
      throw new Refusal('TOO_LARGE', 'the answer is full; send this operation in another request')
    if (operation.kind === 'repeatable') {
      const output = operation.run(fieldsOf(input), services)
      if (output instanceof Promise) this.earlyLoans.outdatePlan()
      return output instanceof Promise ? output.then(JSON.stringify) : JSON.stringify(output)
    }
    if (!journal) throw new InvalidArgumentError('a request that writes needs a client and a sequence')
    if (operation.kind === 'marking') return this.mark(index, operation, input, journal)
    if (operation.kind === 'strong') return this.changeStrongly(index, operation, input, journal)
    if (operation.borrows) return this.borrowAndWrite(index, operation, input, journal)
    return this.write(index, operation, input, journal)
  }

  private write(index: number, operation: OfKind<'write'>, input: Input, journal: JournalledRequest): string {
    const world = operation.world(input, this.services)
    const outcome = JSON.stringify(inSession(operation, input, this.services))
    const partition = this.services.core.partition(
      world === undefined ? SHARED_PARTITION : partitionOfWorld(world),
    )
    journal.record(index, outcome, partition)
    if (partition) this.written.add(partition)
    return outcome
  }

  private async borrowAndWrite(
    index: number,
    operation: OfKind<'write'>,
    input: Input,
    journal: JournalledRequest,
  ): Promise<string> {
    const changes = operation.changes!(input, this.services)
    const { acceptsFewer = false, storage, taker, timeoutMs = 0, writes } = changes
    // A trade may only insert, and an optimistic withdrawal needs no rights.
    if (writes.length === 0) return this.write(index, operation, input, journal)
    if (this.request.deferAfterMs !== undefined)
      return this.borrowOrDefer(index, changes, () => this.write(index, operation, input, journal))
    const { clock } = this.services.core.environment
    const startedMs = clock.monotonicMs()
    const leftMs = Math.max(0, timeoutMs - this.borrowedMs)
    if (leftMs > 0) this.earlyLoans.before(index, changes, this.borrowedMs)
    const limit = { timeoutMs: this.earlyLoans.isServed(index, changes) ? 0 : leftMs }
    await storage.withRights({ writes, acceptsFewer, ...taker }, limit, () => {
      this.borrowedMs += clock.monotonicMs() - startedMs
      this.earlyLoans.borrowed(index)
      this.write(index, operation, input, journal)
    })
    return journal.outcomeOf(index)!
  }

  private async borrowOrDefer(index: number, changes: Changes, write: () => string): Promise<string> {
    const { client, deferAfterMs = 0, operations } = this.request
    const key = `${client} ${JSON.stringify(operations[index])}`
    if (this.deferredWaits.isWaiting(key)) return this.defer(index)
    const { clock } = this.services.core.environment
    const startedMs = clock.monotonicMs()
    const caller = callerOf(operations[index])
    const mayWait = (changes.timeoutMs ?? 0) > 0 && !this.timedOutCallers.has(caller)
    if (mayWait) this.earlyLoans.before(index, changes, 0)
    const limits = {
      timeoutMs: mayWait && !this.earlyLoans.isServed(index, changes) ? changes.timeoutMs! : 0,
      holdUpMs: Math.max(0, deferAfterMs - this.borrowedMs),
    }
    const end = await this.deferredWaits.borrow(key, changes, limits, () => {
      this.earlyLoans.borrowed(index)
      write()
    })
    this.borrowedMs += clock.monotonicMs() - startedMs
    if (end === 'timed-out') this.timedOutCallers.add(caller)
    return end === 'deferred' ? this.defer(index) : this.journal!.outcomeOf(index)!
  }

  /** The outcome is recorded, or a repeat could run the operation after those that have overtaken it. */
  private defer(index: number): string {
    this.earlyLoans.outdatePlan()
    this.journal!.record(index, DEFERRED)
    return DEFERRED
  }

  /** A mark whose outcome is lost in a crash is harmless: no later write has survived, and the repeat makes a new one. */
  private async mark(
    index: number,
    operation: OfKind<'marking'>,
    input: Input,
    journal: JournalledRequest,
  ): Promise<string> {
    await journal.writesDurable()
    const outcome = JSON.stringify(operation.run(input, this.services, this.request))
    journal.record(index, outcome)
    journal.append()
    return outcome
  }

  /** Journals that the outcome is unknown before the change begins, so that a repeat after a crash cannot make it twice. */
  private async changeStrongly(
    index: number,
    operation: OfKind<'strong'>,
    input: Input,
    journal: JournalledRequest,
  ): Promise<string> {
    const interrupted = new OutcomeUnknownError(
      'the node was interrupted during this change; read whether it happened',
    )
    await journal.writesDurable()
    journal.record(index, this.describe(index, interrupted))
    await journal.durable()
    const outcome = await operation
      .run(fieldsOf(input), this.services)
      .then(JSON.stringify, (error: unknown) => this.describe(index, error))
    journal.record(index, outcome)
    journal.append()
    return outcome
  }

  /** Records why a write was refused. If it has an outcome already, only the journal has failed, and so does the request. */
  private refused(index: number, error: unknown): string {
    if (this.journal?.outcomeOf(index) !== undefined) throw error
    const outcome = this.failure(index, error)
    this.journal?.record(index, outcome)
    return outcome
  }

  /** A node that cannot write at all fails the whole request, which the client repeats once the node is back. */
  private failure(index: number, error: unknown): string {
    if (
      error instanceof NotRunningError ||
      error instanceof DiskFullError ||
      error instanceof JournalFailedError
    )
      throw error
    return this.describe(index, error)
  }

  private describe(index: number, error: unknown): string {
    if (!(error instanceof SiloMeshError))
      this.services.core.config.logger.error({ error }, 'an operation of the game API failed')
    return JSON.stringify({ error: { ...problemOf(error), index } })
  }

  /** Whether the request's writes reach its level in time. Either way they remain. */
  private async reachLevel(): Promise<boolean> {
    const { core } = this.services
    const { level, timeoutMs } = this.request
    const partitions = this.isRepeat ? [...core.partitions()] : [...this.written]
    const waits = partitions.map((partition) => core.reached(core.groupOf(partition), level!, { timeoutMs }))
    return (await Promise.allSettled(waits)).every(({ status }) => status === 'fulfilled')
  }
}

/** Drops `op`, for the operations that pass their fields on as options. Writes, which are many, skip this copy. */
function fieldsOf({ op: _op, ...fields }: Input): Input {
  return fields
}
