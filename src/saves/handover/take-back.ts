/** Corrects the outdated save of an engine or of a failover by the moves that it lacks, and reports what no correction makes up for. */

import { jsonSafe } from '../../base/util/json-safe.js'
import { shellWord } from '../../base/util/shell-word.js'
import {
  describeTakeBack,
  type NetMove,
  type StorageMove,
  takeBack,
} from '../../items/checkpoints/core/lacked-moves.js'
import type { SaveCorrection, UncorrectedMove } from '../core/save-correction.js'
import type { SaveParts } from '../save-parts.js'
import { describeChange } from './corrections.js'
import { MAX_LOSS_LENGTH } from './outdated-saves.js'

/** The rest of a report is kept for its commands. */
const MAX_FINDING_LENGTH = MAX_LOSS_LENGTH / 2
/** Room for the sentence that counts the commands which do not fit. */
const OMISSION_LENGTH = 64
const ADVICE = 'To reverse that in the storages, run'
const ADVICE_IN_DOUBT =
  'The store has not confirmed that save, and if it lacks it, the next login names these moves again. ' +
  'Wait until the player has logged in. Only if no server has named them by then without this doubt, run once'

export interface TakenBack {
  readonly corrections: SaveCorrection[]
  readonly uncorrected: UncorrectedMove[]
}

/** `held` is what the save has of each item. */
export function takeBackFrom(
  parts: Pick<SaveParts, 'describeItem' | 'host'>,
  scope: string,
  moves: readonly NetMove[],
  held: ReadonlyMap<string, bigint>,
): TakenBack {
  const { left, taken } = takeBack(moves, held)
  const { probe } = parts.host.environment
  probe?.outdatedSaveCorrected?.({ scope, left: left.reduce((sum, { amount }) => sum + amount, 0n) })
  const correctionOf = (move: StorageMove) =>
    describeChange(parts, { ...move, amount: -move.amount, by: undefined })
  return {
    corrections: taken.map(correctionOf),
    uncorrected: left.map((move) => jsonSafe({ ...correctionOf(move), command: commandFor(move) })),
  }
}

/** `isAnew` means that the player had no save left, and `isInDoubt` that the store may lack the corrected one. */
export function reportTakenBack(
  { logger, outdated }: Pick<SaveParts, 'logger' | 'outdated'>,
  scope: string,
  { corrections, uncorrected }: { readonly [Name in keyof TakenBack]: Readonly<TakenBack[Name]> },
  { isAnew = false, isInDoubt = false } = {},
): void {
  const moveOf = ({ amount, item, storage, world }: SaveCorrection) => ({
    item,
    amount: -amount,
    storage,
    world,
  })
  const finding = describeTakeBack({ taken: corrections.map(moveOf), left: uncorrected.map(moveOf) })
  const subject = isAnew
    ? `the first saves of ${scope} are gone. Unless they were deleted on purpose, a failover has lost them, and a new one`
    : `an outdated save of ${scope}`
  const message = `${subject} ${finding}`
  if (uncorrected.length === 0) {
    if (corrections.length > 0) logger.warn({ scope }, message)
    return
  }
  const left = uncorrected.map((move) => ({
    ...moveOf(move),
    amount: String(-move.amount),
    command: move.command,
  }))
  const lead = `${message.slice(0, MAX_FINDING_LENGTH)}. ${isInDoubt ? ADVICE_IN_DOUBT : ADVICE}`
  outdated.reportLoss('doubled', { scope, left }, withCommands(lead, uncorrected))
}

/** Lists only whole commands, because one that is cut within its amount would still run. */
function withCommands(lead: string, moves: readonly UncorrectedMove[]): string {
  const listed: string[] = []
  let room = MAX_LOSS_LENGTH - OMISSION_LENGTH - lead.length
  for (const { command } of moves) {
    const quoted = `\`${command}\``
    room -= `, ${quoted}`.length
    if (room < 0) break
    listed.push(quoted)
  }
  if (listed.length < moves.length)
    listed.push(`the last ${moves.length - listed.length} of the commands in the log`)
  return `${lead} ${listed.join(', ')}`
}

function commandFor({ amount, item, storage, world }: StorageMove): string {
  const [place, kind] = [storage, item].map(shellWord)
  const where = world === undefined ? '' : ` --world ${shellWord(world)}`
  return amount > 0n
    ? `silo-mesh storage withdraw ${place} ${kind} ${amount}${where}`
    : `silo-mesh storage deposit ${place} ${kind} ${-amount}${where}`
}
