/** Corrects the outdated save of an engine or of a failover by the moves that it lacks, and reports what no correction makes up for. */

import { firstFew } from '../../base/util/first-few.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { shellWord } from '../../base/util/shell-word.js'
import { describeTakeBack, type NetMove, takeBack } from '../../items/checkpoints/core/lacked-moves.js'
import type { SaveCorrection, UncorrectedMove } from '../core/save-correction.js'
import type { SaveParts } from '../save-parts.js'
import { describeChange } from './corrections.js'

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
  const correctionOf = (move: NetMove) =>
    describeChange(parts, { ...move, amount: -move.amount, by: undefined })
  return {
    corrections: taken.map(correctionOf),
    uncorrected: left.map((move) => jsonSafe({ ...correctionOf(move), command: commandFor(move) })),
  }
}

export function reportTakenBack(
  { logger, outdated }: Pick<SaveParts, 'logger' | 'outdated'>,
  scope: string,
  { corrections, uncorrected }: { readonly [Name in keyof TakenBack]: Readonly<TakenBack[Name]> },
): void {
  const moveOf = ({ amount, item, storage, world }: SaveCorrection) => ({
    item,
    amount: -amount,
    storage,
    world,
  })
  const finding = describeTakeBack({ taken: corrections.map(moveOf), left: uncorrected.map(moveOf) })
  const message = `an outdated save of ${scope} ${finding}`
  if (uncorrected.length === 0) {
    if (corrections.length > 0) logger.warn({ scope }, message)
    return
  }
  const left = uncorrected.map((move) => ({
    ...moveOf(move),
    amount: String(-move.amount),
    command: move.command,
  }))
  const commands = firstFew(left.map(({ command }) => `\`${command}\``))
  outdated.reportLoss(
    'doubled',
    { scope, left },
    `${message}. To reverse that in the storages, run ${commands}`,
  )
}

function commandFor({ amount, item, storage, world }: NetMove): string {
  const [verb, count] = amount > 0n ? ['withdraw', amount] : ['deposit', -amount]
  const where = world === undefined ? '' : ` --world ${shellWord(world)}`
  return `silo-mesh storage ${verb} ${shellWord(storage)} ${shellWord(item)} ${count}${where}`
}
