import type { Command } from 'commander'
import type { JsonValue } from '../../base/model/json.js'
import { CONFIG_NAME, FILE_OPTIONS, nodeOptions } from '../../data-directory/config-file.js'
import { findDataDir } from '../../data-directory/data-directory.js'
import { readSecrets } from '../../mesh/trust/key-files.js'
import { checkOptions } from '../../node/config/config.js'
import { rowsInFile } from '../../node/config/config-keys.js'
import type { Table } from '../../node/config/option-table.js'
import { snakeCase } from '../../node/config/option-table.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { loadSettings } from '../settings.js'
import { addClientOptions, type CommonOptions } from './common.js'

type Values = Readonly<Record<string, unknown>>
type Setting = { readonly key: string; readonly value: JsonValue; readonly origin: string }

export function addConfig(program: Command, context: CommandContext): void {
  const config = program.command('config').description('Show the configuration, or its JSON schema')
  addClientOptions(config.command('show').description('Show each setting and where it comes from'))
    .addHelpText(
      'after',
      `\nShows what \`silo-mesh up\` would use if it were started now with these variables. It also checks the file,
and exits with 78 if the server would refuse it.`,
    )
    .action((options: CommonOptions) => show(context, options))
  config
    .command('schema')
    .description(`Print the JSON schema of ${CONFIG_NAME}`)
    .action(async () => {
      const { configSchema } = await import('../../data-directory/config-schema.js')
      context.stdout.write(`${JSON.stringify(configSchema(), undefined, 2)}\n`)
    })
}

async function show(context: CommandContext, options: CommonOptions): Promise<void> {
  const dataDir = await findDataDir(options.dataDir, context)
  const { config, overrides, warnings } = await loadSettings(context, dataDir)
  const warn = (warning: string) => context.stderr.write(`warning: ${plain(warning)}\n`)
  for (const warning of warnings) warn(warning)
  const given = nodeOptions(dataDir, config)
  const effective = checkOptions(given)
  for (const warning of effective.warnings) warn(warning)
  // This is no error, because a file may be checked on a machine that must not have the secret.
  await readSecrets(context.environment.disk, given.secretFile!).catch((error: Error) =>
    warn(`the server would not start here: ${error.message}`),
  )
  const settings = [...settingsOf(FILE_OPTIONS, config, effective, (key) => overrides[key] ?? CONFIG_NAME)]
  if (options.json) printJson(context.stdout, { data_dir: dataDir, settings })
  else
    printTable(
      context.stdout,
      ['key', 'value', 'from'],
      settings.map(({ key, value, origin }) => [key, JSON.stringify(value), origin]),
    )
}

/** Options that are neither given nor have a default are left out. */
function* settingsOf(
  table: Table,
  given: Values,
  effective: Values,
  originOf: (key: string) => string,
  prefix = '',
): Iterable<Setting> {
  for (const [name, row] of rowsInFile(table)) {
    const key = snakeCase(name)
    const value = given[key] ?? effective[name]
    if (value === undefined) continue
    if ('fields' in row)
      yield* settingsOf(
        row.fields,
        value as Values,
        effective[name] as Values,
        () => originOf(key),
        `${key}.`,
      )
    else
      yield { key: prefix + key, value: value as JsonValue, origin: key in given ? originOf(key) : 'default' }
  }
}
