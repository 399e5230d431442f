/**
 * A damaged save cannot be opened, and its mark may be gone, so it names no server that could reconcile it. A player's restore therefore asks
 * every server about the player, and replaces the save in the store.
 */
import { flagOfScope } from '../base/model/advised-commands.js'
import { ConflictError, InvalidArgumentError } from '../base/model/errors.js'
import {
  gameVersionOf,
  identityComponentOf,
  type SaveDebt,
  unwrapState,
  wrapState,
} from '../saves/core/save-envelope.js'
import type { RawSave } from '../saves/writing/save-archive.js'
import { difference, splitOverInventories } from './core/restoration.js'
import type { DeskHost } from './desk-host.js'
import { requireLent } from './lent-saves.js'
import type { Draft, PlanRequest } from './restore-plan.js'
import { allOf } from './save-reader.js'
import { readPlayer, type StoredPlayer } from './stored-player.js'

/** Returns what the store holds, once no server can change that save or undo one of its moves. @throws ConflictError */
export async function confirmDamage(
  host: DeskHost,
  { damage, scope }: StoredPlayer,
  request: PlanRequest,
): Promise<RawSave> {
  const { id, pattern, saves } = request
  if (pattern !== undefined)
    throw new InvalidArgumentError(
      `the save of ${scope} is damaged, so restoring the player has to replace all of it; leave the pattern out`,
    )
  const store = requireLent(saves, 'store')
  const raw = await store.readRaw?.(id)
  if (!raw) throw damage
  if (!(await readPlayer(host, saves, id)).damage)
    throw new ConflictError(`the save of ${scope} has just been replaced; try again`)

  const others = host.view.otherServers()
  const answers = await Promise.all(
    others.map(async (server) => {
      const reply =
        host.gossip.linkTo(server) &&
        (await host.auditor.reportRequests.ask(server, { type: 'save', scope }, request))
      return { server, isBusy: reply?.isBusy }
    }),
  )
  answers.push({ server: host.config.serverId, isBusy: host.saves.isBusy(scope) })
  const busy = answers.find(({ isBusy }) => isBusy)
  if (busy)
    throw new ConflictError(
      `the save of ${scope} is damaged, and server ${busy.server} has a session or unreconciled moves of that player. A session replaces the save by itself. Otherwise make those moves final with \`silo-mesh saves settle ${flagOfScope(scope)}\` on that server, and try again`,
    )
  const silent = answers.flatMap(({ isBusy, server }) => (isBusy === undefined ? server : []))
  const stops = await host.stoppedMembers.read(silent, request)
  const missing = silent.filter((server) => stops.get(server)?.unsettled !== 0)
  if (missing.length > 0)
    throw new ConflictError(
      `the save of ${scope} is damaged, and server ${missing.join(', ')} has not confirmed that it has no session or unreconciled move of that player. Start or retire that server`,
    )
  return raw
}

/**
 * Stores the earlier state as a closed save, in one write. The library cannot change the items in a game's state, so the difference
 * to the plan becomes debts, which the next login settles before the player can move anything.
 */
export async function replaceDamaged(
  host: DeskHost,
  draft: Draft,
  damaged: RawSave,
  { id, saves }: PlanRequest,
): Promise<void> {
  const { containers, earlier, plan, player, reader, stored } = draft
  const { debts, state } = unwrapState(stored, player.scope)
  // A login reads the state without the renames that have ended since.
  const loaded = allOf(reader.read(stored, player.scope))
  const texts = new Map([...loaded, ...plan.changes].map(({ item, text }) => [item, text]))
  const corrections = difference(loaded, plan.changes).flatMap((change): SaveDebt[] =>
    splitOverInventories(change, containers, { current: loaded, earlier: allOf(earlier) }).map(
      ({ amount, by }) => ({
        text: texts.get(change.item)!,
        amount,
        by,
      }),
    ),
  )
  const identityComponent = identityComponentOf(stored)
  const envelope = wrapState(
    state,
    [...debts, ...corrections],
    { mayBeTakenOver: false, carried: [] },
    identityComponent ? { identityComponent } : {},
    gameVersionOf(stored),
  )
  const save = {
    state: envelope,
    mark: host.saves.closedMark(player.scope),
    timeMs: host.environment.clock.wallMs(),
  }
  await requireLent(saves, 'store').replaceDamaged!(id, damaged, save)
}
