import { Argument, type Command } from 'commander'
import { isoTime } from '../../base/util/time-text.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { displayOf } from '../item-display.js'
import { addClientOptions, ask, askAll, type CommonOptions } from './common.js'

export function addConflict(program: Command, context: CommandContext): void {
  const conflict = program.command('conflict').description('Manage withdrawals that wait for a decision')
  const list = conflict.command('list').description('List withdrawals that wait for a decision')
  addClientOptions(list).action((options: CommonOptions) => listCases(context, 'conflicts', options))
  const resolve = conflict
    .command('resolve')
    .description('Keep or take back a withdrawal')
    .argument('<id>')
    .addArgument(
      new Argument(
        '<decision>',
        'keep: the player keeps the items, and the missing ones are written off; compensate: it is taken back',
      ).choices(['keep', 'compensate']),
    )
  addClientOptions(resolve).action((id: string, decision: 'keep' | 'compensate', options: CommonOptions) =>
    decide(context, id, decision, options),
  )
}

export function addCompensation(program: Command, context: CommandContext): void {
  const compensation = program.command('compensation').description('Manage withdrawals that were taken back')
  const list = compensation.command('list').description('List withdrawals that were taken back')
  addClientOptions(list).action((options: CommonOptions) => listCases(context, 'compensations', options))
  const acknowledge = compensation
    .command('acknowledge')
    .description('Acknowledge that the player gave the items back')
    .argument('<id>')
  addClientOptions(acknowledge).action((id: string, options: CommonOptions) =>
    acknowledgeCase(context, id, options),
  )
}

async function listCases(
  context: CommandContext,
  what: 'conflicts' | 'compensations',
  options: CommonOptions,
): Promise<void> {
  const all = await askAll(context, options, what, {})
  if (options.json) {
    printJson(context.stdout, { [what]: all })
    return
  }
  if (all.length === 0) context.stderr.write(`no open ${what} on this server\n`)
  else if (what === 'conflicts')
    context.stderr.write('decide each with: silo-mesh conflict resolve <id> keep|compensate\n')
  else
    context.stderr.write(
      'take the items back from the player, then: silo-mesh compensation acknowledge <id>\n',
    )
  const display = await displayOf(
    context,
    options,
    all.map(({ item }) => item),
  )
  const rows = all.map(({ id, storage, item, amount, made_at_ms }) => [
    id,
    storage,
    display.item(item),
    display.amount(item, amount),
    isoTime(made_at_ms),
  ])
  printTable(context.stdout, ['withdrawal', 'storage', 'item', 'amount', 'made'], rows)
}

async function decide(
  context: CommandContext,
  id: string,
  decision: 'keep' | 'compensate',
  options: CommonOptions,
): Promise<void> {
  const done = await ask(context, options, 'conflict_resolve', { id, decision })
  if (options.json) printJson(context.stdout, done)
  else if (decision === 'keep') context.stdout.write(`${id} is kept; what was missing is written off\n`)
  else
    context.stdout.write(
      `${id} is taken back. Take the items from the player, then: silo-mesh compensation acknowledge ${id}\n`,
    )
}

async function acknowledgeCase(context: CommandContext, id: string, options: CommonOptions): Promise<void> {
  const done = await ask(context, options, 'compensation_acknowledge', { id })
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`${id} is acknowledged\n`)
}
