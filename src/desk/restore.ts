import { ConfigError, ConflictError } from '../base/model/errors.js'
import { openingsOf } from '../saves/core/save-envelope.js'
import { requireNotAborted } from '../saves/handover/save-loader.js'
import type { SaveSession } from '../saves/session/save-session.js'
import { adviceOnConsent } from './core/advice.js'
import { difference, splitOverInventories } from './core/restoration.js'
import { replaceDamaged } from './damaged-save.js'
import type { DeskHost } from './desk-host.js'
import { requireLent } from './lent-saves.js'
import { inLentSession } from './lent-session.js'
import { awaitedError, type Draft, type PlanRequest, type RestorePlan } from './restore-plan.js'
import { allOf } from './save-reader.js'

/** The result of `Players.restore()`. */
export interface RestoreResult extends RestorePlan {
  /** The earlier save that has the inventory from before this restore. Restore to it to take this one back. Undefined if nothing has changed, or the save was damaged. */
  readonly undo: string | undefined
}

/**
 * Returns the same plan for a save that no server can change any more. One that a lost server has left open is first opened and
 * closed. That can undo moves if a later server of the same name had it, and the plan then no longer holds.
 * @throws as `Players.restore`
 */
export async function settleDraft(
  host: DeskHost,
  draft: Draft,
  { id, saves, signal }: PlanRequest,
  redraft: (before: Draft) => Promise<Draft>,
): Promise<Draft> {
  const awaitedBy = ({ player }: Draft) =>
    player.awaitedServers.filter((server) => !host.view.hasDeparted(server))
  const isSettled = (some: Draft) => some.player.status === 'offline' && awaitedBy(some).length === 0
  // Only a session shows whether a game has unique items, if a version before 0.7.0 has written the save.
  const mayLackIdentity =
    draft.identityComponent === undefined &&
    !host.saves.logins.hasOpenedPlayer &&
    !openingsOf(draft.player.state)
  if (draft.damaged || (isSettled(draft) && !mayLackIdentity) || draft.plan.changes.length === 0) return draft
  await (await host.saves.lent.call(requireLent(saves, 'open'), { player: id }, signal)).close()
  const settled = await redraft(draft)
  const { scope } = settled.player
  if (awaitedBy(settled).length > 0) throw awaitedError(scope, awaitedBy(settled))
  if (!isSettled(settled) || difference(draft.plan.changes, settled.plan.changes).length > 0)
    throw outdatedPlanError(scope)
  return { ...settled, plan: { ...draft.plan, unsearched: settled.plan.unsearched } }
}

/** Applies a plan in one save, so that a crash leaves all of it or none. @throws as `Players.restore` */
export async function applyRestore(
  host: DeskHost,
  draft: Draft,
  request: PlanRequest,
  operator: string,
): Promise<RestoreResult> {
  const { damaged, plan, player } = draft
  const { id, saves, signal } = request
  const { mark, scope, state } = player
  // The log comes first, because a save whose write has failed may still be stored.
  const recording = async (undo: string | undefined, write: () => Promise<unknown>) => {
    const changes = plan.changes.map(({ amount, item }) => `${amount} ${item}`)
    host.config.logger.info({ scope, by: operator, to: plan.save.id, undo, changes }, 'restoring a player')
    await write()
    host.recorder?.restored(plan.changes, { by: operator, scope: { player: id } })
    await host.durableState.ledger?.flush()
    return { ...plan, undo }
  }
  if (damaged) {
    requireNotAborted(signal, scope)
    return recording(undefined, () => replaceDamaged(host, draft, damaged, request))
  }
  if (plan.changes.length === 0) return { ...plan, undo: undefined }
  if (!mark)
    throw new ConflictError(`the save of ${scope} has lost its mark; try again after a login and a logout`)
  requireLent(saves, 'open')
  const before = { state, mark: mark.text, timeMs: host.environment.clock.wallMs() }
  const undo = await requireLent(saves, 'store').keepBeforeRestore(id, before)
  return inLentSession(host, request, async (session) => {
    // This may be the server's first session, and so the first to show that the game has unique items.
    const lacksIdentity =
      draft.identityComponent === undefined && host.saves.logins.identityComponent !== undefined
    if (session.loadedMark !== mark.text || lacksIdentity) throw outdatedPlanError(scope)
    correct(session, draft)
    return recording(undo, () => session.close())
  })
}

export function consentError({ concern, plan }: Draft, { pattern }: PlanRequest): ConflictError {
  const reason =
    concern ??
    `the earlier inventory cannot pay for the ${plan.unpaid[0]!.item} that went into storages${plan.keepsDeals ? ' or deals' : ''}`
  const advice = adviceOnConsent({
    replacesDamaged: plan.replacesDamaged,
    isUndo: plan.save.reason === 'restore',
    hasPattern: pattern !== undefined,
    leavesOutExcess: plan.excess.some(({ item }) => plan.withheld.some((each) => each.item === item)),
    consent: 'Consent with acceptDoubling, or --accept-doubling',
  })
  return new ConflictError(`this restore may double items, because ${reason}; nothing has changed. ${advice}`)
}

export function outdatedPlanError(scope: string): ConflictError {
  return new ConflictError(
    `the save of ${scope}, or who has its unique items, has changed since the plan was made, so nothing was restored; try again`,
  )
}

/** @throws ConfigError if the plan rests on other items than the session has */
function correct(session: SaveSession, { current: listed, earlier, plan, player, reader }: Draft): void {
  const tallies = session.count()
  const counted = reader.belongingsOf(tallies, session.debts)
  const [mismatch] = difference(allOf(listed), allOf(counted))
  if (mismatch || tallies.size === 0)
    throw new ConfigError(
      `the session of ${player.scope} has ${mismatch ? `another amount of ${mismatch.item} than its stored save lists` : 'no container'}, so nothing was restored. ` +
        'saves.itemsOf must list exactly what the inventory holds. If apply() has changed the items, try again',
    )
  const held = { current: allOf(counted), earlier: allOf(earlier) }
  session.correct(
    plan.changes.flatMap((change) =>
      splitOverInventories(change, [...tallies.keys()], held).map(({ amount, by }) => ({
        text: change.text,
        amount,
        by,
      })),
    ),
  )
}
