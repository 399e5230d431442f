import * as v from 'valibot'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { MAX_ITEM_TEXT_LENGTH } from '../../base/model/items/item-printer.js'
import { scopeOfKey } from '../../durable/checkpoints/scope.js'
import { MAX_COUNTED_KINDS } from '../../items/checkpoints/core/lacked-moves.js'
import type { MeshNode } from '../../node/mesh-node.js'
import { correctionsOf, type FinishedHandover, isOfOutdatedSave } from '../../saves/core/handover.js'
import type { SaveCorrection } from '../../saves/core/save-correction.js'
import { MAX_CARRIED_MARKS } from '../../saves/core/save-envelope.js'
import { MAX_SAVE_MARK_LENGTH } from '../../saves/core/save-mark.js'
import {
  clientName,
  described,
  flag,
  instanceId,
  integer,
  MAX_GAME_WAIT_MS,
  quantity,
  scope,
  whole,
  wholeOf,
} from '../fields.js'
import { itemOutput, writeItem } from '../item-json.js'
import { marking, type Operation, repeatable, type Services } from '../operation.js'
import { fencedInstance } from '../problem.js'

/** A mark has twelve hexadecimal digits for a position. */
const position = integer(0, 2 ** 48 - 1)

const duration = integer(0, Number.MAX_SAFE_INTEGER)
const holder = v.strictObject({ client: clientName, instance: instanceId })
/** The most entries of a list in a game's report. */
const MAX_REPORTED = 4_096
const MAX_PROBLEM_LENGTH = 512
const reported = <Entry extends v.GenericSchema>(entry: Entry, description: string) =>
  v.exactOptional(described(v.pipe(v.array(entry), v.maxLength(MAX_REPORTED)), description))

export const correctionOutput = v.object({
  by: v.optional(v.string()),
  storage: v.string(),
  world: v.optional(v.string()),
  item: itemOutput,
  amount: described(quantity, 'Give this many to the loaded state; take them if negative.'),
})

const outcome = v.picklist(['reconciled', 'unverifiable', 'owner-retired'])
const pending = v.optional(described(v.literal(true), 'The answer is not complete yet.'))

const reconciliationOutput = v.object({
  mark: v.string(),
  serverId: v.string(),
  outcome: described(outcome, 'Unless it is reconciled, the moves that followed the mark are unknown.'),
  undone: described(
    v.array(correctionOutput),
    'What was undone in the storages, only for telling the player.',
  ),
  corrections: v.array(correctionOutput),
  outdated: v.optional(
    described(v.literal(true), 'Its server has stored a later save than that of the mark.'),
  ),
})

/** The operations of save sessions, which follow a player or a chunk from server to server. */
export const saveOperations = {
  'saves.open': marking({
    summary:
      'Opens a session for a loaded save, whichever server wrote it, and undoes the moves that the save lacks. ' +
      'While the answer is pending, send the same operation again in a later request.',
    input: {
      scope,
      mark: v.exactOptional(described(v.string(), 'The mark in the save, if it has one.')),
      position: v.exactOptional(
        described(position, 'The position in the save. The mark of a session needs one.'),
      ),
      closed: flag,
      carried: v.exactOptional(
        described(
          v.pipe(v.array(v.string()), v.maxLength(MAX_CARRIED_MARKS)),
          'The marks that the save carries.',
        ),
      ),
      number: v.exactOptional(
        described(v.string(), 'The number that is stored with the save, if it has one.'),
      ),
      held: v.exactOptional(
        described(
          v.pipe(v.array(v.strictObject({ key: v.string(), amount: whole })), v.maxLength(MAX_COUNTED_KINDS)),
          'How many the inventory and its account hold of each item that the previous answer has named as count.',
        ),
      ),
      claimed: v.exactOptional(
        described(
          v.boolean(),
          'Every write of this save compares a revision, and the game has just given it a new one.',
        ),
      ),
      takeOverAfterMs: v.exactOptional(
        described(
          integer(1, MAX_GAME_WAIT_MS),
          'Opens a claimed save although its node does not answer, once that has been silent for timeoutMs and the login has waited for so long.',
        ),
      ),
      withholdUnsaved: v.exactOptional(
        described(
          v.boolean(),
          'Only this session can take its insertions until they are saved. Without claimed it is the default, and the game confirms each autosave. With claimed, it needs a game that saves after every move, reports that in saves.attend, and polls saves.stranded.',
        ),
      ),
      ifStranded: v.exactOptional(
        described(
          v.boolean(),
          'Fails with SAVE_IN_USE if a login has opened the save since saves.stranded has named it.',
        ),
      ),
      refuseOutdated: v.exactOptional(
        described(
          v.literal(true),
          'An older copy that cannot be corrected is always refused, unless it is accepted.',
        ),
      ),
      accept: v.exactOptional(
        described(
          v.boolean(),
          'Loads a save that can never be reconciled, although items may be doubled or lost.',
        ),
      ),
      timeoutMs: v.exactOptional(integer(0, MAX_GAME_WAIT_MS), 10_000),
    },
    output: {
      pending,
      problem: v.optional(
        described(
          v.string(),
          'Beside pending, after timeoutMs: why this server admits nobody, with the remedy. The claimed save of a player fails with NO_QUORUM instead.',
        ),
      ),
      count: v.optional(
        described(
          v.array(itemOutput),
          'Beside pending: the save is outdated, and has to give up some of these. Ask again with held.',
        ),
      ),
      mark: v.optional(
        described(v.string(), 'Store it with the state, and give it to moves as their session.'),
      ),
      position: v.optional(position),
      ready: v.optional(described(v.boolean(), 'If false, moves are refused until the first saves.confirm.')),
      corrections: v.optional(v.array(correctionOutput)),
      reconciliations: v.optional(
        described(v.array(reconciliationOutput), 'Where the corrections come from. Do not apply them twice.'),
      ),
      carried: v.optional(
        described(v.array(v.string()), 'Store each with every save until saves.reconcile has its outcome.'),
      ),
      number: v.optional(
        described(
          v.string(),
          'Store it with every save. Every server can then tell an older copy, and correct that of an engine.',
        ),
      ),
      takenOver: v.optional(v.literal(true)),
      outdated: v.optional(
        described(
          v.literal(true),
          'The save is an older copy that was accepted or only partly corrected, so items may be doubled or lost.',
        ),
      ),
    },
    run(
      { carried, closed, held, mark, number, position, refuseOutdated: _, scope, ...options },
      { node },
      request,
    ) {
      const save = mark === undefined ? undefined : { mark, position, closed, carried, number }
      const amounts = held?.map(({ amount, key }) => [key, BigInt(wholeOf(amount, 'amount'))] as const)
      const session = node.saves.remote.open(scope, save, { ...options, held: new Map(amounts), request })
      if (!session) {
        const count = node.saves.remote
          .itemsToCount(scope)
          ?.map(({ item, text }) => writeItem(item, node, text))
        return { pending: true as const, count, problem: node.saves.remote.problemOf(scope) }
      }
      if (!options.ifStranded) node.saves.remote.usedBy(session.mark, request.client!)
      return {
        mark: session.mark,
        position: session.position,
        ready: session.isReady,
        corrections: writeCorrections(session.corrections, node),
        reconciliations: session.outcomes?.map((each) => writeReconciliation(each, node)),
        carried: session.carried?.slice(),
        number: session.number,
        takenOver: session.isTakeOver || undefined,
        outdated: session.isOutdated || undefined,
      }
    },
  }),

  'saves.reconcile': repeatable({
    summary:
      'Asks for the outcome of a carried mark. Apply its corrections and drop the mark in one step, and then save.',
    input: {
      session: v.string(),
      mark: v.string(),
      refuseOutdated: v.exactOptional(
        described(v.boolean(), 'Fails for an outdated mark, unless an operator has accepted the save.'),
      ),
    },
    output: { pending, reconciliation: v.optional(reconciliationOutput) },
    run({ mark, refuseOutdated, session }, { node }) {
      const found = node.saves.remote.reconcile(session, mark, refuseOutdated)
      return found ? { reconciliation: writeReconciliation(found, node) } : { pending: true as const }
    },
  }),

  'saves.recall': repeatable({
    summary:
      'Asks the game that has a save open to close it, and says when a login may claim the save instead. ' +
      'Read the save and repeat this until it is closed or may be claimed.',
    input: {
      session: described(v.string(), 'The mark in the stored save.'),
      holder: described(holder, 'The game that the stored save names.'),
      revision: described(v.pipe(v.string(), v.maxLength(256)), 'The revision of the stored save.'),
      waitedMs: described(duration, 'How long this login has waited for that session.'),
      takeOverAfterMs: described(duration, 'The wait for a session that is known to be over.'),
      takeOverSilentAfterMs: v.exactOptional(
        described(
          duration,
          'The wait for any other. Without it, a login may claim the save after timeoutMs.',
        ),
      ),
      timeoutMs: v.exactOptional(duration, 10_000),
    },
    output: { claimInMs: described(v.number(), 'At 0, the login may claim that revision.') },
    run({ session, ...login }, { node }) {
      if (login.takeOverAfterMs > Math.min(login.timeoutMs, login.takeOverSilentAfterMs ?? login.timeoutMs))
        throw new InvalidArgumentError(
          'takeOverAfterMs: at most timeoutMs and takeOverSilentAfterMs expected',
        )
      return { claimInMs: node.saves.remote.recall(session, login) }
    },
  }),

  'saves.attend': repeatable({
    summary:
      'Reports on the sessions of a game, and returns those that it has to close. Send it several times a second.',
    input: {
      holder,
      ended: reported(
        v.string(),
        'The sessions that have ended without a closed save, and will write nothing more.',
      ),
      open: reported(
        v.string(),
        'Sessions that are open. After listOpen, send all of them, in as many reports as that takes.',
      ),
      stored: reported(
        v.strictObject({ session: v.string(), position }),
        'The saves of withholding sessions that have just been stored. Send them at once, since a take may be waiting. Each still needs saves.confirm.',
      ),
      failing: reported(
        v.strictObject({
          session: v.string(),
          unsavedMs: duration,
          problem: v.pipe(v.string(), v.maxLength(MAX_PROBLEM_LENGTH)),
        }),
        'All sessions whose saves fail, with the age of the oldest unsaved move and a clause that gives the cause.',
      ),
      held: v.exactOptional(
        described(
          v.strictObject({
            id: v.string(),
            stored: reported(
              v.string(),
              'The sessions whose snapshots are stored and confirmed, and carry no mark.',
            ),
            storing: described(v.boolean(), 'Whether further sessions may follow.'),
          }),
          'The progress of the hold that the previous answer has named.',
        ),
      ),
    },
    output: {
      recalled: described(
        v.array(v.string()),
        'Close these sessions, or list them as ended. One without claimed has ended already, because its save was opened elsewhere.',
      ),
      listOpen: v.optional(
        described(
          v.literal(true),
          'The node asks which sessions are open. A game that answers must keep reporting while it has any.',
        ),
      ),
      departing: v.optional(
        described(
          v.literal(true),
          'The server is leaving the mesh. Let the moves in flight end, and close all sessions.',
        ),
      ),
      hold: v.optional(
        described(
          v.object({ id: v.string(), leftMs: v.number() }),
          'A backup is under way. Let the moves in flight end, and save all sessions in one turn. Begin no move and store no later save until an answer lacks this field, or the time is up.',
        ),
      ),
    },
    run({ ended = [], failing = [], held, holder, open, stored: saved = [] }, { core, node }) {
      const { remote } = node.saves
      const recalled = remote.attend(holder, ended, failing, open)
      if (!recalled) throw fencedInstance(holder.client)
      for (const { position, session } of saved) remote.stored(session, position)
      const stored = held?.stored?.map((session) => remote.scopeOf(session)) ?? []
      const report = held && { id: held.id, stored, isStoring: held.storing }
      return {
        recalled,
        listOpen: remote.games.wantsListOf(holder) || undefined,
        departing: remote.games.isDeparting || undefined,
        hold: core.serverHold.attend(holder.client, report),
      }
    },
  }),

  'saves.stranded': repeatable({
    summary:
      'Names the next saves that a game should reconcile in its store, because their sessions have ended without a closed save. Send it every second.',
    input: {
      holder,
      skipped: reported(
        v.strictObject({
          checkpoint: v.string(),
          reason: v.picklist(['claimed', 'in-use', 'missing', 'unrelated', 'failed']),
          session: v.exactOptional(
            described(
              v.pipe(v.string(), v.maxLength(MAX_SAVE_MARK_LENGTH)),
              'The mark of a save that another game has in use.',
            ),
          ),
          problem: v.exactOptional(v.pipe(v.string(), v.maxLength(MAX_PROBLEM_LENGTH))),
        }),
        'The saves of the previous answer that the game has left as they are.',
      ),
    },
    output: {
      saves: v.array(
        v.object({
          scope,
          checkpoint: v.string(),
          expected: v.optional(
            described(
              v.array(v.string()),
              'Skip the save as unrelated unless a mark that it has, carries or has replaced ends with one of these.',
            ),
          ),
          ended: v.optional(
            described(v.string(), 'The session that was reported as in use, if its server has departed.'),
          ),
        }),
      ),
      awaited: described(
        v.boolean(),
        'Whether a backup or a departure is waiting for them, or one of them keeps items out of reach.',
      ),
    },
    async run({ holder, skipped = [] }, { node }) {
      const { games, stranded } = node.saves.remote
      if (games.isReplaced(holder)) throw fencedInstance(holder.client)
      const named = await stranded.next(holder, skipped)
      return {
        saves: named.map((save) => ({ ...save, scope: scopeOfKey(save.scope) })),
        awaited: stranded.isAwaited || named.some(({ scope }) => stranded.locksItems(scope)),
      }
    },
  }),

  'saves.release': marking({
    summary:
      'Declares that a stranded save needs this server no longer: a session of another server has written it, it is as saves.stranded has expected, and it carries no mark of this one.',
    input: {
      checkpoint: described(v.string(), 'What saves.stranded had returned before the save was read.'),
    },
    output: {},
    run({ checkpoint }, { node }) {
      node.saves.remote.stranded.release(checkpoint)
      return {}
    },
  }),

  'saves.outlived': repeatable({
    summary:
      'Tells the operator that a session was taken over, or could not take its last snapshot, with changes that are neither in its stored save nor in a storage.',
    input: {
      session: v.string(),
      surplus: reported(
        v.strictObject({ item: v.pipe(v.string(), v.maxLength(MAX_ITEM_TEXT_LENGTH)), amount: whole }),
        'By the name of an item, how many more the stored save has than it should, or fewer if negative.',
      ),
    },
    output: {},
    run({ session, surplus = [] }, { node }) {
      const amounts = surplus.map(({ amount, item }) => [item, BigInt(wholeOf(amount, 'amount'))] as const)
      node.saves.remote.reportLostSave(session, new Map(amounts))
      return {}
    },
  }),

  'saves.replicate': repeatable({
    summary:
      'Waits until a linked peer holds the moves of a session, or the time is up. Send it before each save with new moves, so that they outlive the disk of this server.',
    input: { session: v.string(), timeoutMs: v.exactOptional(integer(0, MAX_GAME_WAIT_MS), 250) },
    output: {},
    async run({ session, timeoutMs }, { node }) {
      await node.saves.remote.replicated(session, timeoutMs)
      return {}
    },
  }),

  'saves.confirm': marking({
    summary:
      'Declares that a save with this mark and position is on disk, so that its moves are never undone.',
    input: {
      session: v.string(),
      position,
      closed: flag,
      settled: v.exactOptional(
        described(
          v.pipe(v.array(v.strictObject({ mark: v.string(), outcome })), v.maxLength(MAX_CARRIED_MARKS + 1)),
          'The reconciliations that this save is the first to contain.',
        ),
      ),
    },
    output: {},
    run({ closed = false, position, session, settled }, { node }, request) {
      node.saves.remote.confirm(session, position, closed, settled)
      node.saves.remote.usedBy(session, request.client!)
      return {}
    },
  }),
}

function writeCorrections(
  corrections: readonly SaveCorrection[],
  node: MeshNode,
): v.InferOutput<typeof correctionOutput>[] {
  return corrections.map(({ amount, by, item, storage, text, world }) => ({
    by,
    storage,
    world,
    item: writeItem(item, node, text),
    amount: String(amount),
  }))
}

function writeReconciliation(
  handover: FinishedHandover,
  node: MeshNode,
): v.InferOutput<typeof reconciliationOutput> {
  return {
    mark: handover.mark.text,
    serverId: handover.mark.owner,
    outcome: handover.state,
    undone: writeCorrections(handover.state === 'reconciled' ? handover.undone : [], node),
    corrections: writeCorrections(correctionsOf(handover), node),
    outdated: isOfOutdatedSave(handover) || undefined,
  }
}

/** Runs a write. One that names a session gets its scope, and its result gets the position that includes it. */
export function inSession(
  operation: Extract<Operation, { kind: 'write' }>,
  input: Readonly<Record<string, unknown>>,
  services: Services,
): object {
  if (typeof input.session !== 'string') return operation.run(input, services)
  if (input.scope !== undefined) throw new InvalidArgumentError('session and scope: give only one of them')
  const { position, result } = services.node.saves.remote.within(input.session, (scope) =>
    operation.run({ ...input, scope }, services),
  )
  return { ...result, position }
}
