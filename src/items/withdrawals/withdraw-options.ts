import type { ConsistencyLevel } from '../../base/model/consistency.js'
import { CONSISTENCY_LEVELS } from '../../base/model/consistency.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { type OptionNames, requireKnownOptions } from '../../base/model/options.js'
import type { Limit } from '../../base/util/deadline.js'
import { scopeKeys } from '../../durable/checkpoints/scope.js'
import { checkActor } from '../../durable/ledger/entry.js'
import type { ScopeOption } from '../checkpoints/scoped-writes.js'
import type { ByOption } from '../storage/ledger-recorder.js'

/** Options of every write. */
export interface OperationOptions extends ByOption, ScopeOption {
  /** An idempotency key. A retry with the same id changes nothing, even after a restart. */
  readonly operationId?: string
}

/** The option by which a caller asks for items that may have to be given back. */
export interface ModeOption {
  /**
   * What to do when this server lacks the rights. The default, 'backed', takes nothing without them. 'optimistic' takes
   * the items provisionally, so another server may hand out the same ones, and the game must handle a compensation.
   */
  readonly mode?: 'optimistic' | 'backed'
}

/** Options of `Storage.withdrawNow()`. */
export interface WithdrawNowOptions extends OperationOptions, ModeOption {}

/** Options of `Storage.withdraw()`. */
export interface WithdrawOptions extends ByOption, ScopeOption, ModeOption {
  /**
   * When to resolve. LOCAL, EVENTUAL: this server's journal holds the withdrawal, as by default outside sessions. QUORUM: the journals of a
   * majority of the known servers do. STRONG: it is backed, and a majority holds it, so it is final and
   * survives the loss of this server.
   */
  readonly level?: ConsistencyLevel
  /** How long to wait for rights, the disk and the level together, in milliseconds; default 5,000. */
  readonly timeoutMs?: number
  /** Ends the wait for rights or for other servers; the call rejects with AbortedError. */
  readonly signal?: AbortSignal
  /** Performs a dry run, which takes nothing and reports what would happen. Default false. */
  readonly simulate?: boolean
  /** An idempotency key. A retry with the same id takes nothing, even after a restart. */
  readonly operationId?: string
}

/** Options of the calls that borrow rights before they write: `take`, `borrowingBatch` and `drain`. */
export interface BorrowOptions extends OperationOptions {
  /** How long to wait for rights from other servers and for the disk, in milliseconds. The default is 5,000. */
  readonly timeoutMs?: number
  /** Ends the wait for rights. */
  readonly signal?: AbortSignal
}

/** The option by which a game's own loop says that a call is a machine's. */
export interface MachineOption {
  /**
   * Names the machine that takes the items, such as `furnace:12,64,-3`. It then gets an even share of a
   * scarce item, after all players. Each machine of a server needs a name of its own, which it keeps from call to call.
   * Names that a machine uses in turn count as separate machines. If its server has no rights, as at its first pulse
   * or after ten minutes, only `take` and transfers can wait for them. A transaction may abort for lack of an
   * ingredient, and keeps its share of the others meanwhile, up to 256 items or half a minute of the whole production.
   * A session has only `take`, so an assembler in a chunk takes each ingredient into its own slots under one name. A
   * satisfied machine keeps up to eight seconds of its use in the storage, so a game that stops its producers at some
   * quantity needs a larger one.
   */
  readonly machine?: string | undefined
}

/** Options of `Storage.take()`. */
export interface TakeOptions extends BorrowOptions, MachineOption {}

/** Options of `Storage.tryWithdraw()`. */
export interface TryWithdrawOptions extends OperationOptions, MachineOption {}

const DEFAULT_TIMEOUT_MS = 5_000

const WITHDRAW_OPTIONS: OptionNames<WithdrawOptions> = {
  mode: true,
  level: true,
  timeoutMs: true,
  signal: true,
  simulate: true,
  operationId: true,
  by: true,
  scope: true,
}

export type CheckedWithdrawOptions = ReturnType<typeof checkWithdrawOptions>

/** @throws InvalidArgumentError */
export function checkWithdrawOptions(options: WithdrawOptions) {
  requireKnownOptions('withdraw', options, WITHDRAW_OPTIONS)
  checkCaller(options)
  const { level, timeoutMs = DEFAULT_TIMEOUT_MS, signal, simulate = false, operationId, by, scope } = options
  const mode = checkMode('withdraw', options)
  if (level !== undefined && !CONSISTENCY_LEVELS.includes(level))
    throw new InvalidArgumentError(`withdraw: no consistency level ${String(level)}`)
  if (level === 'STRONG' && mode !== 'backed')
    throw new InvalidArgumentError("withdraw: level STRONG goes with mode 'backed'")
  if (!(Number.isFinite(timeoutMs) && timeoutMs >= 0))
    throw new InvalidArgumentError('withdraw: timeoutMs of 0 or more')
  return { mode, level, timeoutMs, signal, simulate, operationId, by, scope }
}

function checkMode(call: string, { mode = 'backed' }: ModeOption): 'optimistic' | 'backed' {
  if (mode === 'optimistic' || mode === 'backed') return mode
  throw new InvalidArgumentError(`${call}: no mode ${String(mode)}`)
}

const OPERATION_OPTIONS: OptionNames<OperationOptions> = { operationId: true, by: true, scope: true }
const WITHDRAW_NOW_OPTIONS: OptionNames<WithdrawNowOptions> = { ...OPERATION_OPTIONS, mode: true }

/** Separates the mode from the options of the write, which are undefined if there are none. @throws InvalidArgumentError */
export function checkWithdrawNowOptions(options: WithdrawNowOptions = {}) {
  requireKnownOptions('withdrawNow', options, WITHDRAW_NOW_OPTIONS)
  checkCaller(options)
  const { by, operationId, scope } = options
  const isPlain = by === undefined && operationId === undefined && scope === undefined
  const operation = isPlain ? undefined : ({ by, operationId, scope } as OperationOptions)
  return { mode: checkMode('withdrawNow', options), operation }
}

/** @throws InvalidArgumentError */
export function checkOperationOptions(call: string, options: OperationOptions): void {
  requireKnownOptions(call, options, OPERATION_OPTIONS)
  checkCaller(options)
}

/** Separates the limits of the wait from the options of the write. @throws InvalidArgumentError */
export function checkBorrowOptions(
  call: string,
  options: BorrowOptions,
): { limit: Limit; operation: OperationOptions } {
  requireKnownOptions(call, options, { ...OPERATION_OPTIONS, timeoutMs: true, signal: true })
  checkCaller(options)
  const { timeoutMs = DEFAULT_TIMEOUT_MS, signal, ...operation } = options
  if (!(Number.isFinite(timeoutMs) && timeoutMs >= 0))
    throw new InvalidArgumentError(`${call}: timeoutMs must be a finite number of 0 or more`)
  return { limit: { timeoutMs, signal }, operation }
}

export const MAX_MACHINE_LENGTH = 256

/** Separates the name of the machine from the other options, which the caller goes on to check. @throws InvalidArgumentError */
export function splitMachine<Options extends MachineOption>(
  options: Options,
): { machine: string | undefined; others: Omit<Options, 'machine'> } {
  if (!Object.hasOwn(options ?? {}, 'machine')) return { machine: undefined, others: options }
  const { machine, ...others } = options
  const isName = typeof machine === 'string' && machine.length > 0 && machine.length <= MAX_MACHINE_LENGTH
  if (machine === undefined || isName) return { machine, others }
  throw new InvalidArgumentError(
    `machine: a name of 1 to ${MAX_MACHINE_LENGTH} characters expected, like "furnace:12,64,-3"; leave it out for a player`,
  )
}

function checkCaller({ by, scope }: ByOption & ScopeOption): void {
  if (by !== undefined) checkActor(by)
  if (scope !== undefined) scopeKeys(scope)
}
