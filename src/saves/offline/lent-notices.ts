import { SaveInUseError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { remember } from '../../base/util/remember.js'
import { MARK_RANDOM_BYTES, markText } from '../../durable/checkpoints/mark.js'
import { makeSaveMark, type SaveMark } from '../core/save-mark.js'
import type { HandoverChannel } from '../handover/handover-channel.js'
import type { SaveParts } from '../save-parts.js'

/** The most scopes whose notices are kept. Each server opens only a few saves at once, so the oldest notice is long obsolete. */
const MAX_SCOPES = 4_096
const POLL_MS = 10

/**
 * Gives logins precedence over *lent* sessions, which the library opens for offline players through an `open` that the
 * game has lent it.
 *
 * Of two sessions that load one save at the same time, the one that writes second fails, and a login cannot start over
 * once it has called `apply`. A lent session therefore sends a *notice* to the other servers before it reads. It gives
 * up if one of them has a session of the save, and a later login there ends the lent session first.
 */
export class LentNotices {
  /** The latest notice of each server for a scope. The next login here removes them. */
  private readonly received = new Map<string, readonly SaveMark[]>()

  constructor(
    private readonly parts: SaveParts,
    private readonly channel: Pick<HandoverChannel, 'ask' | 'send'>,
  ) {}

  /**
   * Announces a lent session to all servers. One that does not answer is skipped, so that it cannot stop a backup or a
   * restore.
   * @throws SaveInUseError
   */
  async broadcast(scope: string, session: string, signal: AbortSignal): Promise<void> {
    const { heardServers, serverId: owner } = this.parts
    // A request names a session by the mark of a save. Ending it needs only the scope and the session id, so the
    // checkpoint is a dummy.
    const facts = { scope, madeMs: 0 }
    const checkpoint = { ...facts, text: markText(owner, facts, new Uint8Array(MARK_RANDOM_BYTES)) }
    const mark = makeSaveMark({ kind: 'embedded', owner, session, isClean: false, checkpoint })
    const servers = heardServers()
    const answers = await Promise.all(
      servers.map((server) => this.channel.send(server, { step: 'notice', mark, offset: 0 }, { signal })),
    )
    const user = servers.find((_, index) => answers[index]?.status === 'in-use')
    if (user !== undefined) throw new SaveInUseError(scope, user)
  }

  note(mark: SaveMark): void {
    const { scope } = mark.checkpoint
    const others = this.received.get(scope)?.filter(({ owner }) => owner !== mark.owner) ?? []
    remember(this.received, scope, [...others, mark], MAX_SCOPES)
  }

  has(scope: string): boolean {
    return this.received.has(scope)
  }

  /** Ends the lent sessions of a scope on other servers. After `untilMs`, or without an answer, the login goes on regardless. */
  async endLentSessions(scope: string, untilMs: number, signal: AbortSignal): Promise<void> {
    const { clock, scheduler } = this.parts.host.environment
    const fence = async (mark: SaveMark) => {
      while (!signal.aborted && clock.monotonicMs() < untilMs) {
        const answer = await this.channel.ask({ step: 'fence', mark, offset: 0 }, { signal })
        if (answer?.status !== 'busy') return
        await pause(scheduler, POLL_MS, signal)
      }
    }
    await Promise.all((this.received.get(scope) ?? []).map(fence))
    // While a login is under way here, a further notice is refused.
    if (!signal.aborted) this.received.delete(scope)
  }
}
