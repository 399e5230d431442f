import { type Command, Option } from 'commander'
import type { CommandContext } from '../../terminal/context.js'
import type { ExportOptions } from '../inventory/export.js'
import type { ImportOptions } from '../inventory/import.js'
import { addClientOptions, addTimeout } from './common.js'

const IMPORTING = `
The file is CSV or JSON lines with the columns storage, item, quantity and optionally world. Its quantities are added
to what the storages hold. Nothing is imported unless every line is good. The mesh remembers an import for a year, so
repeating the command after an interruption, or by mistake, adds only what is missing.

A file may have 256 MiB, and its rows may be in any order. Each batch of 256 rows is written atomically. The command
first takes a lock, and catches up with all servers, one of which may know of an earlier attempt. If two servers
import the same batch all the same, \`silo-mesh duplicate list\` shows it, and --dry-run lists the surplus. Every row
becomes a line of the ledger, with the actor import:<id>, so a large import can push older lines out.`

const EXPORTING = `
Writes the columns storage, item, quantity and world, which \`storage import\` reads. The server keeps running, so an
item that moves meanwhile may be missed or listed twice. --json is short for --format jsonl.

In CSV, names that a spreadsheet would take for a formula, a number or a date get a leading apostrophe, and so do
quantities of twelve or more digits. The import removes it again.`

/** The CSV libraries load only when one of these commands runs. */
export function addInventory(storage: Command, context: CommandContext): void {
  const importing = storage
    .command('import')
    .description('Add the items of a CSV or JSON lines file')
    .argument('<file>', 'a file or a pipe, or - for standard input')
    .option('--dry-run', 'check the file and say what would be imported')
    .addOption(
      new Option('--decimal-mark <mark>', 'for numbers like 1.000 that can be read two ways').choices([
        '.',
        ',',
      ]),
    )
    .option(
      '--decimals',
      'quantities of items with a scale are amounts like 12.34, not counts of the smallest unit',
    )
    .option('--round', 'round quantities that have too many decimals, and say by how much')
    .option('--escaped', 'the file has backslash escapes, as mysql -e and psql \\copy write them')
    .option('--literal', 'accept names that look altered by a database client or a spreadsheet, such as NULL')
    .option('--encoding <name>', 'for a file that is not UTF-8 and has no byte order mark, like windows-1252')
    .option('--again <label>', 'import rows that were imported before; each label takes effect once')
    .option('--local', 'do not ask the other servers whether they import or have imported these rows')
  addClientOptions(addTimeout(importing))
    .addHelpText('after', IMPORTING)
    .action(async (file: string, options: ImportOptions) => {
      const { importFile } = await import('../inventory/import.js')
      await importFile(context, file, options)
    })
  const exporting = storage
    .command('export')
    .description('Print the items of all storages, or of some')
    .argument('[storages...]')
    .option('--world <id>', 'only the storages of this world')
    .addOption(
      new Option('--format <format>', 'default: by the name of the file, otherwise csv').choices([
        'csv',
        'jsonl',
      ]),
    )
    .option('-o, --output <file>', 'write this file instead of stdout')
  addClientOptions(exporting)
    .addHelpText('after', EXPORTING)
    .action(async (storages: string[], options: ExportOptions) => {
      const { exportStorages } = await import('../inventory/export.js')
      await exportStorages(context, storages, options)
    })
}
