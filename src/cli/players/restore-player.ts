import type { Given } from '../../admin/routes.js'
import { shellWord } from '../../base/util/shell-word.js'
import { isoTime } from '../../base/util/time-text.js'
import { adviceOnConsent } from '../../desk/core/advice.js'
import { confirm } from '../../terminal/confirm.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { ask } from '../commands/common.js'
import { RefusedError } from '../errors.js'
import { displayOf, type ItemDisplay, placeName } from '../item-display.js'
import { describeReadings, type Moment } from '../moment.js'
import { nameOf, type PlayerOptions, READING_MS, reasonOf } from './show-player.js'

export interface RestoreCommandOptions extends PlayerOptions {
  readonly to: string | Moment
  readonly dryRun?: boolean
  readonly pattern?: string
  readonly acceptDoubling?: boolean
  readonly reverseDeals?: boolean
  readonly acceptItem?: readonly string[]
  readonly by?: string
  readonly yes?: boolean
}

type Plan = Given<'player_restore_plan'>
type Withheld = NonNullable<Plan['withheld']>[number]

export async function restorePlayer(context: CommandContext, options: RestoreCommandOptions): Promise<void> {
  const { stderr, stdout } = context
  const { acceptDoubling = false, json, pattern, player, timeoutMs } = options
  const common = {
    player,
    timeout_ms: timeoutMs,
    ...(pattern !== undefined && { pattern }),
    ...(options.reverseDeals && { reverse_deals: true }),
  }
  const waitMs = timeoutMs + READING_MS
  const cautious = await ask(
    context,
    options,
    'player_restore_plan',
    { ...common, ...choiceOf(context, options) },
    waitMs,
  )
  const display = await displayOf(context, options)
  const accepted = acceptedOf(cautious, options.acceptItem?.map((item) => display.keyOf(item)) ?? [])
  const chosen = {
    ...common,
    save: cautious.save.id,
    ...(accepted.length > 0 && { accept_items: accepted.map(({ item }) => item) }),
  }
  const plan =
    accepted.length > 0 || (acceptDoubling && cautious.withheld.some(({ cause }) => cause === 'doubt'))
      ? await ask(
          context,
          options,
          'player_restore_preview',
          { ...chosen, accept_doubling: acceptDoubling },
          waitMs,
        )
      : cautious
  if (!json) printPlan(context, display, plan, { accepted, pattern })
  if (options.dryRun || (plan.changes.length === 0 && !plan.needs_consent && !plan.replaces_damaged)) {
    if (json) printJson(stdout, { ...plan, undo: null })
    return
  }
  if (plan.needs_consent && !acceptDoubling) {
    if (json) printJson(stdout, { ...plan, undo: null })
    const advice = adviceOnConsent({
      replacesDamaged: plan.replaces_damaged,
      isUndo: plan.save.reason === 'restore',
      hasPattern: pattern !== undefined,
      leavesOutExcess: plan.excess.some((each) => isLeftOut(plan, each)),
      consent: 'Pass --accept-doubling to consent',
    })
    throw new RefusedError(`this restore may double items, so nothing has changed. ${advice}`)
  }
  await confirm(context, 'Go ahead?', options.yes)
  // A consent to one plan must not cover the doubts that arise while its owner reads it.
  const consent = {
    accept_doubling: acceptDoubling && (plan.needs_consent || plan.uncovered.length > 0),
    revision: plan.revision,
  }
  const done = await ask(
    context,
    options,
    'player_restore',
    { ...chosen, ...consent, by: options.by },
    waitMs,
  )
  if (json) return printJson(stdout, done)
  if (plan.unsearched.length === 0)
    for (const warning of warningOfUnsearched(done)) stderr.write(`warning: ${plain(warning)}\n`)
  stdout.write(
    done.undo === null && !done.replaces_damaged
      ? 'nothing was left to change\n'
      : `restored the items of ${plain(player)}\n`,
  )
  if (done.undo !== null)
    stderr.write(
      `to take it back: silo-mesh saves restore --player ${plain(shellWord(player))} --to ${done.undo}\n`,
    )
}

/** The withheld changes that the operator has named. @throws RefusedError if a named item is not in the plan */
function acceptedOf({ changes, withheld }: Plan, named: readonly string[]): Withheld[] {
  const unknown = named.find((item) => ![...changes, ...withheld].some((each) => each.item === item))
  if (unknown !== undefined && withheld.length > 0)
    throw new RefusedError(
      `the plan has no change of ${plain(unknown)}. Either the player has it already, or --accept-item needs the item exactly as --dry-run prints it`,
    )
  return withheld.filter(({ item }) => named.includes(item))
}

function choiceOf({ environment, stderr }: CommandContext, { to }: RestoreCommandOptions) {
  if (typeof to === 'string') return { save: to }
  const nowMs = environment.clock.wallMs()
  const readings = describeReadings(to, nowMs)
  if (readings) stderr.write(`warning: --to ${readings}\n`)
  return { at_ms: to.at(nowMs) }
}

function printPlan(
  context: CommandContext,
  display: ItemDisplay,
  plan: Plan,
  { accepted, pattern }: { readonly accepted: readonly Withheld[]; readonly pattern: string | undefined },
): void {
  const { stderr, stdout } = context
  const { changes, moves, save, skipped, uncovered, unpaid, withheld: leftOut = [] } = plan
  stdout.write(`earlier save ${save.id} of ${isoTime(save.time_ms)} (${reasonOf(save)})\n`)
  const cellsOf = (each: Plan['changes'][number]) => [nameOf(each), display.change(each.item, each.amount)]
  if (changes.length > 0) printTable(stdout, ['the restore changes', 'by'], changes.map(cellsOf))
  else if (!plan.replaces_damaged) stdout.write(`${whyNothingChanges(plan, pattern)}, so nothing changes\n`)
  if (leftOut.length > 0)
    printTable(
      stdout,
      ['left out without --accept-item', 'by', 'because'],
      leftOut.map((each) => [...cellsOf(each), each.reason]),
    )
  if (plan.kept.length > 0 && changes.length > 0)
    printTable(
      stdout,
      ['gained since, which stays and must not be made of what returns', 'by'],
      plan.kept.map(cellsOf),
    )
  if (moves.length > 0)
    printTable(
      stdout,
      ['moved since, which stays', 'for the player', 'storage'],
      moves.map((move) => [...cellsOf(move), placeName(move)]),
    )
  const { deals, deals_uncovered: dealsUncovered, keeps_deals: keepsDeals } = plan
  if (deals.length > 0)
    printTable(
      stdout,
      [
        keepsDeals
          ? 'dealt since, which stays without --reverse-deals'
          : 'dealt since, which stays only for the partners',
        'for the player',
        'with',
      ],
      deals.map((deal) => [...cellsOf(deal), deal.partners.join('\n')]),
    )
  const kept = keepsDeals ? 'storages or deals' : 'storages'
  const warnings = [
    ...(plan.replaces_damaged
      ? [
          'the save is damaged, so the whole state goes back to the earlier save, and not only the items. The damaged one is kept among the earlier saves',
        ]
      : []),
    ...accepted.map(
      (each) =>
        `${nameOf(each)} may be ${each.amount.startsWith('-') ? 'lost' : 'doubled'}, because ${each.reason}`,
    ),
    ...warningOfUnsearched(plan),
    ...uncovered.map((reason) => `${reason}, so what has moved through ${kept} may be doubled or lost`),
    ...(keepsDeals ? [] : dealsUncovered),
    ...warningsOfExcess(display, plan, accepted),
    ...unpaid.map(
      (each) =>
        `${display.amount(each.item, each.amount)} ${nameOf(each)} went into ${kept}, which the earlier inventory cannot pay for. If they were crafted or worn, what they were made of is doubled`,
    ),
    ...skipped.map((item) => `${item} stays as it is, because its amount or its data is not known`),
  ]
  if (changes.some(({ amount }) => !amount.startsWith('-')))
    warnings.push(`whatever the player has dropped or handed over outside ${kept} may then exist twice`)
  const returning = new Set(changes.flatMap(({ amount, item }) => (amount.startsWith('-') ? [] : [item])))
  if (moves.some(({ amount, item }) => !amount.startsWith('-') && returning.has(item)))
    warnings.push(
      'the player also gets back what was taken from storages and then lost. A rollback of those withdrawals returns it a second time, so limit any rollback with --storage to where the loot went',
    )
  for (const warning of warnings) stderr.write(`warning: ${plain(warning)}\n`)
}

function whyNothingChanges({ withheld }: Plan, pattern: string | undefined): string {
  if (withheld.length > 0) return 'every change is left out'
  return pattern === undefined
    ? 'the player already has these items'
    : `nothing that the player has lost matches ${plain(shellWord(pattern))}`
}

function isLeftOut({ withheld }: Plan, { item }: Pick<Withheld, 'item'>): boolean {
  return withheld.some((each) => each.item === item)
}

/** An accepted item has a warning of its own. */
function warningsOfExcess(display: ItemDisplay, plan: Plan, accepted: readonly Withheld[]): string[] {
  const { changes, excess } = plan
  const warnings = excess
    .filter((each) => !isLeftOut(plan, each) && !accepted.some(({ item }) => item === each.item))
    .map(
      (each) =>
        `${display.amount(each.item, each.amount)} ${nameOf(each)} return beyond what the earlier save accounts for. If the player has used them up or placed them, they are doubled. --pattern returns only the items that you name`,
    )
  if (excess.some((each) => isLeftOut(plan, each)) && changes.some(({ amount }) => amount.startsWith('-')))
    warnings.push('what the restore takes away may have been crafted from the items that it leaves out')
  return warnings
}

function warningOfUnsearched({ unsearched }: Plan): string[] {
  return unsearched.length > 0
    ? [`the unique items that return were not looked for in ${unsearched.join('; ')}`]
    : []
}
