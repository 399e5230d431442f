import { SaveDamagedError, SiloMeshError } from '../../base/model/errors.js'
import { withTimeLimit } from '../../base/util/time-limit.js'
import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import { predatesRestore } from '../../durable/checkpoints/mark.js'
import { contentsOf, latestReadable } from '../core/save-envelope.js'
import { makeSaveMark, parseSaveMark, type SaveMark } from '../core/save-mark.js'
import type { MarkSwap, StoredSave } from '../save-options.js'
import { movesReplicated, type SaveParts } from '../save-parts.js'
import type { CapturedSave } from '../writing/save-writer.js'
import type { SessionDriver } from './session-driver.js'

/** How long a failed login keeps its scope in order to give its claim back. */
const GIVE_BACK_MS = 2_000

/** A claim whose mark is in the journal. */
interface Claim {
  readonly closed: SaveMark
  readonly save: CapturedSave
  /** Undefined until it is sent. */
  swap?: MarkSwap
  /** Undefined until the store has answered or shown that it is stored. `contents` is undefined if it has only shown that. */
  loaded?: { readonly save: StoredSave<unknown>; readonly contents?: string }
}

/**
 * Lets a login load a closed save in one call of the store (invariant U21). The mesh tells it the mark of the last logout, so it can
 * *claim* that very save: it swaps the mark for its own, and gets the state back. That does the work of a read and of the first
 * save, which is to name this server, to shut other logins out, and to prove the save durable.
 */
export class ClosedClaim {
  private claim: Claim | undefined
  private triedMark: string | undefined
  /** Whether a read has found the save open, so that the next logout to be announced may not be stored yet. */
  private wasOpen = false
  private givingBack: Promise<void> | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly session: SessionDriver,
  ) {}

  get isStored(): boolean {
    return this.claim?.loaded !== undefined
  }

  /** Returns the stored save, with the mark that it had before any claim. @throws as `GameCallbacks.read` and `Capture.durable` */
  read(signal?: AbortSignal): Promise<StoredSave<unknown> | undefined> {
    if (this.claim?.loaded) return Promise.resolve(this.claim.loaded.save)
    const closed = this.claimable()
    return closed ? this.claimOrRead(closed, signal) : this.readUnclaimed(signal)
  }

  /**
   * Makes the claim the session's first save, once the game has the state. Returns false unless that save holds all that the game
   * has now. @throws as `SaveCaptures.takeSnapshot`
   */
  confirm(): boolean {
    const { claim, session } = this
    if (!claim?.loaded) return false
    if (claim.loaded.contents === undefined) {
      // A failover may lose a write that only a read has shown (invariant U10).
      this.claim = undefined
      session.writer.handle({ kind: 'claim-shown', save: claim.save })
      return false
    }
    const { holdings, json } = session.captures.takeSnapshot(false)
    const isUnchanged = contentsOf(JSON.parse(json)) === claim.loaded.contents
    this.claim = undefined
    session.writer.handle({ kind: 'claimed', save: isUnchanged ? { ...claim.save, holdings } : claim.save })
    return isUnchanged
  }

  /** Leaves the save closed after a failed login. Otherwise it may stay open without any move, as after a crash. It never rejects. */
  giveBack(): Promise<void> | undefined {
    const { claim, parts, session } = this
    if (!claim) return undefined
    this.givingBack ??= withTimeLimit(parts.host.environment.scheduler, GIVE_BACK_MS, (signal) =>
      this.takeOutOfStore(claim, signal),
    ).then(
      (isOut) => (isOut ? this.withdraw(claim) : undefined),
      (error: unknown) =>
        parts.logger.info(
          { scope: session.key, cause: String(error) },
          'a failed login may have left its save open, which the next login mends',
        ),
    )
    return this.givingBack
  }

  /** A claim hides the closed mark, and a crash would hide it for good. Whatever could refuse that mark is therefore asked first. */
  private claimable(): SaveMark | undefined {
    const { admission, disk, latestRestore, log, numbers, outdated } = this.parts
    const { key, lastingServer, options } = this.session
    if (!options.claim || !options.onlyMeshStore || options.ifOffline || options.isLent) return undefined
    // A new mark must follow the reconciliation of this server's earlier ones.
    if (lastingServer || disk.problem || log.isUnreconciled(key)) return undefined
    const logout = numbers.lastLogout(key)
    if (!logout || logout.mark.text === this.triedMark || !admission.admittedStore(key)) return undefined
    const restore = latestRestore()
    const mayBeRefused =
      logout.gameVersion > latestReadable(options) ||
      outdated.has(logout.mark) ||
      (restore !== undefined && predatesRestore(logout.mark.checkpoint, restore))
    return mayBeRefused ? undefined : logout.mark
  }

  private async claimOrRead(
    closed: SaveMark,
    signal?: AbortSignal,
  ): Promise<StoredSave<unknown> | undefined> {
    const { parts, session } = this
    const { game, key } = session
    const store = parts.admission.admittedStore(key)!
    const save = session.snapshots.claimOf(undefined, [], 0)
    const claim: Claim = { closed, save }
    this.claim = claim
    this.triedMark = closed.text
    await this.secure(save)
    session.requireNotEnded()
    signal?.throwIfAborted()

    const swap = { store, expected: closed.text, mark: save.mark.text }
    claim.swap = swap
    const send = () =>
      game.claim(swap, signal).catch((error: unknown) => {
        // During an outage, every further claim would leave a mark behind.
        if (!signal?.aborted) parts.admission.forgetAdmitted(key)
        throw error
      })
    // A logout is announced before it is stored, so the claim of a login that has asked for it can overtake it.
    const answer = (await send()) ?? (this.wasOpen ? await send() : undefined)
    if (!answer) return this.readAfterRefusal(claim, signal)
    const state = parseState(answer.json, key)
    claim.loaded = { save: { state, mark: closed.text }, contents: contentsOf(state) }
    await game.admitOnce(answer.stores, signal)
    return claim.loaded.save
  }

  /** A proxy may report an error for a claim that has taken effect, so its mark stays until the read has not found it. */
  private async readAfterRefusal(
    claim: Claim,
    signal?: AbortSignal,
  ): Promise<StoredSave<unknown> | undefined> {
    try {
      const stored = await this.readUnclaimed(signal)
      if (stored?.mark !== claim.save.mark.text) return stored
      claim.loaded = { save: { ...stored, mark: claim.closed.text } }
      return claim.loaded.save
    } finally {
      if (!claim.loaded) this.withdraw(claim)
    }
  }

  private async readUnclaimed(signal?: AbortSignal): Promise<StoredSave<unknown> | undefined> {
    const stored = await this.session.game.read(signal)
    this.wasOpen = parseSaveMark(stored?.mark)?.isClean === false
    return stored
  }

  /** As for any save, the journal must hold the mark, and a peer the header of this server's tallies. */
  private async secure(save: { durable(): Promise<void> }): Promise<void> {
    const { key, policy } = this.session
    await save.durable()
    await movesReplicated(this.parts, key, policy.replicationWaitMs)
  }

  /** Resolves to true once the store has acknowledged that it does not have the claim, and never will. */
  private async takeOutOfStore({ closed, loaded, swap }: Claim, signal: AbortSignal): Promise<boolean> {
    if (!swap) return true
    const { id, options } = this.session
    const swaps = async (expected: string, mark: string) =>
      (await options.claim!({ store: swap.store, expected, mark }, { signal })) !== undefined
    // An unanswered claim may still be on its way, and must then find another mark than it expects.
    const renewed = makeSaveMark({ ...closed, kind: 'embedded', session: id })
    return (!loaded && (await swaps(closed.text, renewed.text))) || swaps(swap.mark, closed.text)
  }

  /** Removes a mark that no save has, since its scope would count as unreconciled. */
  private withdraw({ save }: Claim): void {
    const { host, journal, log, logger } = this.parts
    this.claim = undefined
    try {
      host.requireWritable()
      changeMarks(journal, [log.withdrawing(save.mark.checkpoint)])
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      logger.warn({ scope: this.session.key, error }, 'the mark of an unused claim could not be removed')
    }
  }
}

/** @throws SaveDamagedError */
function parseState(json: string, scope: string): unknown {
  try {
    return JSON.parse(json)
  } catch (cause) {
    throw new SaveDamagedError(scope, `it is not JSON (${(cause as Error).message})`, { cause })
  }
}
