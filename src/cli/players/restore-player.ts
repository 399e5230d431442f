import type { Given } from '../../admin/routes.js'
import { isoTime } from '../../base/util/time-text.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { ask } from '../commands/common.js'
import { confirm } from '../confirm.js'
import { RefusedError } from '../errors.js'
import { displayOf, placeName } from '../item-display.js'
import { describeReadings, type Moment } from '../moment.js'
import { shellWord } from '../shell-word.js'
import { nameOf, type PlayerOptions, READING_MS, reasonOf } from './show-player.js'

export interface RestoreCommandOptions extends PlayerOptions {
  readonly to: string | Moment
  readonly dryRun?: boolean
  readonly acceptDoubling?: boolean
  readonly yes?: boolean
}

type Plan = Given<'player_restore_plan'>

export async function restorePlayer(context: CommandContext, options: RestoreCommandOptions): Promise<void> {
  const { stderr, stdout } = context
  const { acceptDoubling = false, json, player, timeoutMs } = options
  const common = { player, timeout_ms: timeoutMs }
  const waitMs = timeoutMs + READING_MS
  const plan = await ask(
    context,
    options,
    'player_restore_plan',
    { ...common, ...choiceOf(context, options) },
    waitMs,
  )
  if (!json) await printPlan(context, options, plan)
  if (options.dryRun || plan.changes.length === 0) {
    if (json) printJson(stdout, { ...plan, undo: null })
    return
  }
  if (plan.needs_consent && !acceptDoubling) {
    if (json) printJson(stdout, { ...plan, undo: null })
    throw new RefusedError(
      'this restore may double items, so nothing has changed. Pass --accept-doubling to consent',
    )
  }
  await confirm(context, 'Go ahead?', options.yes)
  // A consent to one plan must not cover the doubts that arise while its owner reads it.
  const consent = { accept_doubling: plan.needs_consent, revision: plan.revision }
  const done = await ask(
    context,
    options,
    'player_restore',
    { ...common, ...consent, save: plan.save.id },
    waitMs,
  )
  if (json) return printJson(stdout, done)
  stdout.write(
    done.undo === null ? 'nothing was left to change\n' : `restored the items of ${plain(player)}\n`,
  )
  if (done.undo !== null)
    stderr.write(
      `to take it back: silo-mesh saves restore --player ${plain(shellWord(player))} --to ${done.undo}\n`,
    )
}

function choiceOf({ environment, stderr }: CommandContext, { to }: RestoreCommandOptions) {
  if (typeof to === 'string') return { save: to }
  const nowMs = environment.clock.wallMs()
  const readings = describeReadings(to, nowMs)
  if (readings) stderr.write(`warning: --to ${readings}\n`)
  return { at_ms: to.at(nowMs) }
}

async function printPlan(context: CommandContext, options: PlayerOptions, plan: Plan): Promise<void> {
  const { stderr, stdout } = context
  const { changes, moves, save, skipped, uncovered, unpaid } = plan
  const display = await displayOf(context, options)
  stdout.write(`earlier save ${save.id} of ${isoTime(save.time_ms)} (${reasonOf(save)})\n`)
  const cellsOf = (each: Plan['changes'][number]) => [nameOf(each), display.change(each.item, each.amount)]
  if (changes.length === 0) stdout.write('the player already has these items, so nothing changes\n')
  else printTable(stdout, ['the restore changes', 'by'], changes.map(cellsOf))
  if (moves.length > 0)
    printTable(
      stdout,
      ['moved since, which stays', 'for the player', 'storage'],
      moves.map((move) => [...cellsOf(move), placeName(move)]),
    )
  const warnings = [
    ...uncovered.map((reason) => `${reason}, so what has moved through storages may be doubled or lost`),
    ...unpaid.map(
      (each) =>
        `${display.amount(each.item, each.amount)} ${nameOf(each)} went into storages, which the earlier inventory cannot pay for. If they were crafted or worn, what they were made of is doubled`,
    ),
    ...skipped.map((item) => `${item} stays as it is, because its amount or its data is not known`),
  ]
  if (changes.some(({ amount }) => !amount.startsWith('-')))
    warnings.push('whatever the player has dropped or handed over outside storages may then exist twice')
  const returning = new Set(changes.flatMap(({ amount, item }) => (amount.startsWith('-') ? [] : [item])))
  if (moves.some(({ amount, item }) => !amount.startsWith('-') && returning.has(item)))
    warnings.push(
      'the player also gets back what was taken from storages and then lost. A rollback of those withdrawals returns it a second time, so limit any rollback with --storage to where the loot went',
    )
  for (const warning of warnings) stderr.write(`warning: ${warning}\n`)
}
