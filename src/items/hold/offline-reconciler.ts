import { SaveCallbackError, SaveInUseError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { Deadline } from '../../base/util/deadline.js'
import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import { type CheckpointScope, scopeKey } from '../../durable/checkpoints/scope.js'
import { LENT_OPTIONS } from '../saves/save-options.js'
import type { Saves } from '../saves/saves.js'

/** Few enough to leave the store's connections to the players. */
const SAVES_AT_ONCE = 8
/** A function of the game that never settles must not keep every later backup waiting. */
const SAVE_LIMIT_MS = 60_000

/** A game's way of opening a save whose player is offline. */
export type OpenOffline = (
  scope: CheckpointScope,
  options: { readonly ifOffline: true; readonly signal: AbortSignal },
) => Promise<{ close(): Promise<void> }>

interface ReconcilerParts {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly saves: Pick<Saves, 'unreconciled'>
  readonly log: Pick<CheckpointLog, 'remoteMark'>
  readonly logger: Logger
}

/** Opens and closes the saves that this server lists as unreconciled, which undoes the moves that they lack. */
export class OfflineReconciler {
  /** Undefined unless the game has lent it. */
  open: OpenOffline | undefined
  /** The latest error of the latest pass. */
  private failure: unknown
  private pass: { readonly id: string; left: number } | undefined

  constructor(
    private readonly parts: ReconcilerParts,
    private readonly stopping: AbortSignal,
  ) {}

  /** What an operator can do about saves that remain unreconciled. */
  get remedy(): string {
    if (!this.open) return 'Let the game lend its saves to serveAdmin, or open and close them'
    return this.failure === undefined ? 'Repeat the backup' : `Opening fails with ${String(this.failure)}`
  }

  /** Begins a pass, unless one is under way or this id has had one. Returns how many saves are left. */
  advance(id: string): number {
    const { open } = this
    if (!open) return 0
    if (this.pass && (this.pass.id === id || this.pass.left > 0)) return this.pass.left
    // The save of a game in another process is in that game's store, so `open` would take it for a first login.
    const scopes = this.parts.saves
      .unreconciled()
      .flatMap(({ isOpen, scope }) => (isOpen || this.parts.log.remoteMark(scopeKey(scope)) ? [] : [scope]))
    const pass = { id, left: scopes.length }
    this.pass = pass
    this.failure = undefined
    const work = async () => {
      for (let scope = scopes.pop(); scope && !this.stopping.aborted; scope = scopes.pop()) {
        await this.reconcile(open, scope)
        pass.left -= 1
      }
    }
    for (let worker = 0; worker < SAVES_AT_ONCE; worker++) void work()
    return pass.left
  }

  private async reconcile(open: OpenOffline, scope: CheckpointScope): Promise<void> {
    const deadline = new Deadline({
      environment: this.parts.environment,
      timeoutMs: SAVE_LIMIT_MS,
      signal: this.stopping,
      expired: () => new SaveCallbackError(`the lent open has not finished within ${SAVE_LIMIT_MS} ms`),
    })
    const openAndClose = async () => (await open(scope, { ...LENT_OPTIONS, signal: this.stopping })).close()
    try {
      await deadline.wait(openAndClose())
    } catch (error) {
      // The session that has the save reconciles it.
      if (error instanceof SaveInUseError) return
      if (this.failure === undefined)
        this.parts.logger.warn({ scope, error }, 'a save could not be reconciled for a backup')
      this.failure = error
    } finally {
      deadline.dispose()
    }
  }
}
