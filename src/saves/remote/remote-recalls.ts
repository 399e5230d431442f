import { SaveOwnerUnavailableError } from '../../base/model/errors.js'
import { remember } from '../../base/util/remember.js'
import type { Holder } from '../core/handover.js'
import type { SaveMark } from '../core/save-mark.js'
import { type TakeOverLimits, untilTakeOver } from '../core/take-over.js'
import type { HandoverChannel } from '../handover/handover-channel.js'
import type { SaveParts } from '../save-parts.js'

/** The most saves whose wait is remembered. The one that a login has asked for least recently is forgotten first. */
const MAX_WAITS = 16_384
/** The delay after which a login asks again during a *hold*, in which a backup pauses all saves, or while this server admits nobody. */
const HELD_MS = 100

/** A login that has found its save open in a game which closes sessions on request. */
export interface WaitingLogin extends TakeOverLimits {
  readonly holder: Holder
  /** The revision of the stored save. */
  readonly revision: string
  /** How long the login has waited for this session. */
  readonly waitedMs: number
}

interface Wait {
  readonly revision: string
  /** When a login on this server first found that revision, or was last kept from asking the holder. */
  sinceMs: number
  wasHeld: boolean
  isAsking: boolean
  hasEnded: boolean
}

/**
 * Decides when a game in another process may *claim* a save, by replacing its revision, while another such game, the
 * *holder*, has it open (invariant U5). The login first *recalls* the save, which asks the holder to close it.
 *
 * A game and its node can each outlive the other, so neither the heartbeats nor the end of that node count. The game is
 * silent for as long as its save keeps one revision. Only an operator who retires the server, or makes it leave,
 * declares that its game is gone too.
 */
export class RemoteRecalls {
  private readonly waits = new Map<string, Wait>()

  constructor(
    private readonly parts: SaveParts,
    private readonly channel: HandoverChannel,
  ) {}

  /**
   * Asks the holder to close its session, and returns the time until the login may claim the save, or 0 if it may now.
   * During a backup's hold, and while this server `admitsNobody`, the holder is not asked, so that time is not its silence.
   * @throws SaveOwnerUnavailableError once the login has waited for `timeoutMs`, LinkRefusedError
   */
  recall(mark: SaveMark, login: WaitingLogin, admitsNobody: boolean): number {
    const { holder, revision, takeOverSilentAfterMs, timeoutMs } = login
    const { scope } = mark.checkpoint
    // A server that cannot take the player must not end the session elsewhere.
    this.parts.requireAccepted()
    const nowMs = this.parts.host.environment.clock.monotonicMs()
    const known = this.waits.get(scope)
    const wait =
      known?.revision === revision
        ? known
        : { revision, sinceMs: nowMs, wasHeld: false, isAsking: false, hasEnded: false }
    remember(this.waits, scope, wait, MAX_WAITS)
    if (admitsNobody || this.parts.moveGate.isClosing) {
      Object.assign(wait, { sinceMs: nowMs, wasHeld: true })
      return HELD_MS
    }
    wait.hasEnded ||= this.parts.acceptances.isOfConsistentBackup(mark.checkpoint)
    if (!wait.isAsking) void this.ask(mark, holder, wait)

    const unchangedMs = nowMs - wait.sinceMs
    const waitedMs = Math.min(login.waitedMs, unchangedMs)
    const isLate = (wait.wasHeld ? waitedMs : login.waitedMs) >= timeoutMs
    // Only a game with the longer limit saves often enough for an unchanged save to mean silence between two logins.
    const unresponsiveMs = takeOverSilentAfterMs === undefined ? waitedMs : unchangedMs
    const leftMs = untilTakeOver(login, { hasEnded: wait.hasEnded, waitedMs, unresponsiveMs, isLate })
    if (leftMs < 1) return 0
    if (!isLate) return Math.ceil(leftMs)
    throw new SaveOwnerUnavailableError(
      { scope, serverId: mark.owner, mark: mark.text },
      'busy',
      `its game has not closed the save; keep trying, and a login will take it over in ${Math.ceil(leftMs / 1000)} s, unless that game goes on saving it`,
    )
  }

  private async ask(mark: SaveMark, holder: Holder, wait: Wait): Promise<void> {
    wait.isAsking = true
    const answer = await this.channel.ask({ step: 'fence', mark, offset: 0, holder })
    wait.isAsking = false
    wait.hasEnded ||= answer
      ? answer.status === 'done' && answer.hasEnded === true
      : this.parts.membershipOf(mark.owner) === 'departed'
  }
}
