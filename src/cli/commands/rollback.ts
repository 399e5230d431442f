import { type Command, InvalidArgumentError as CommanderArgumentError, Option } from 'commander'
import { SPAN_EXAMPLES, spanMs } from '../../base/util/span.js'
import { isoTime } from '../../base/util/time-text.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { UsageError } from '../errors.js'
import { describeSelection } from '../rollback/print-findings.js'
import { type RunOptions, runRollback } from '../rollback/run-rollback.js'
import { addClientOptions, addTimeout, askAll, withClient } from './common.js'
import { addLedgerFilter, type LedgerFilterOptions, ledgerFilterOf } from './ledger-filter.js'

interface RollbackOptions extends RunOptions, LedgerFilterOptions {
  readonly import?: string
  readonly into?: string
  readonly resume?: string
  readonly undo?: string
  readonly list?: boolean
}

const SELECTION = ['by', 'item', 'storage', 'world', 'import', 'since', 'until', 'exact', 'wait', 'into']
const PROGRESS = { unfinished: 'unfinished', short: 'done, but items were gone', done: 'done' } as const

export function addRollback(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  const command = program.command('rollback').description('Take back what a player or an import did')
  addLedgerFilter(command)
    .addOption(new Option('--import <id>', 'the rows of that import').argParser(importActor).conflicts('by'))
    .option(
      '--wait <span>',
      'wait this long for operations that a save can still undo, instead of skipping them',
      span,
    )
    .option(
      '--into <storage>',
      'put the items that it would destroy into this storage, such as the mailbox of a victim',
    )
    .addOption(new Option('--resume <id>', 'do the rest of that rollback').conflicts(SELECTION))
    .addOption(new Option('--undo <id>', 'reverse that rollback').conflicts([...SELECTION, 'resume']))
    .addOption(
      new Option('--list', 'list the recorded rollbacks').conflicts([...SELECTION, 'resume', 'undo']),
    )
    .option('--dry-run', 'only show the plan')
    .option('-y, --yes', 'do not ask')
  refuseRepeats(command)
  addClientOptions(addTimeout(command)).addHelpText(
    'after',
    `
Reverses the net effect of the selected operations on each storage and item, going by the ledgers of all servers. It
shows its plan and asks first. Repeating the command, on any server, does only what remains. Exit code 1: some items
were no longer there. 75: a repeat can do more, because a server was away or operations were skipped.`,
  )
  command.action(async (options: RollbackOptions) => {
    if (options.list) return listRollbacks(context, options)
    const request = requestOf(context, options)
    setExitCode(
      await withClient(context, options, (client) => runRollback(context, client, request, options)),
    )
  })
}

/** Commander keeps the last value of a repeated option, which would silently leave out a player. */
function refuseRepeats(command: Command): void {
  for (const option of command.options.filter(({ required }) => required)) {
    let count = 0
    command.on(`option:${option.name()}`, () => {
      if (++count > 1) throw new UsageError(`${option.long} is given twice: run one rollback for each value`)
    })
  }
}

/** @throws UsageError */
function requestOf(context: CommandContext, options: RollbackOptions) {
  const { resume, undo } = options
  if (resume !== undefined || undo !== undefined) return { resume, undo }
  const filter = { ...ledgerFilterOf(context, options), by: options.import ?? options.by }
  if ((filter.by ?? filter.item ?? filter.storage) === undefined)
    throw new UsageError('say what to roll back, with --by, --import, --storage or --item')
  if (options.since === undefined && options.import === undefined)
    throw new UsageError('say how far to go back, like --since 1h')
  if (filter.since_ms !== undefined && filter.since_ms > context.environment.clock.wallMs())
    throw new UsageError(
      `--since ${isoTime(filter.since_ms)} is in the future. A time without a zone is UTC: add yours, like +01:00`,
    )
  return { ...filter, into: options.into }
}

async function listRollbacks(context: CommandContext, options: RollbackOptions): Promise<void> {
  const rollbacks = await askAll(context, options, 'rollbacks', { timeout_ms: options.timeoutMs })
  if (options.json) return printJson(context.stdout, { rollbacks })
  const rows = rollbacks.map(({ id, is_undone: isUndone, made_at_ms, progress, selection }) => [
    id,
    isoTime(made_at_ms),
    describeSelection(selection),
    `${isUndone ? 'undo ' : ''}${PROGRESS[progress]}`,
  ])
  printTable(context.stdout, ['rollback', 'made', 'operations', 'state'], rows)
}

/** The ledger names an import by the beginning of its id. */
function importActor(text: string): string {
  const id = /^(?:import:)?([0-9a-f]{12})[0-9a-f]*$/.exec(text)?.[1]
  if (id !== undefined) return `import:${id}`
  throw new CommanderArgumentError('the id that `storage import` or the ledger shows expected.')
}

function span(text: string): number {
  const ms = spanMs(text)
  if (ms !== undefined) return ms
  throw new CommanderArgumentError(`${SPAN_EXAMPLES} expected.`)
}
