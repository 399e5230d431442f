import type { Command } from 'commander'
import type { Given } from '../../admin/routes.js'
import { ROTATED_NAME } from '../../mesh/trust/key-files.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { addClientOptions, addTimeout, ask, type CommonOptions, type TimedOptions } from './common.js'

const ROTATING = `
No link closes. From then on the former secret lets no new server in. A member that is away gets the new one when it
returns. Each server keeps it in ${ROTATED_NAME}. If the key of a server was stolen too, use \`silo-mesh members remove <server>\`.

A rotation is refused until the keys of a majority of the voters are known, and a server that joins during one may
need a new token. A memory-only server without a key file needs a copy of another server's mesh-rotated.key as its
secret file afterwards.`

export function addKey(program: Command, context: CommandContext): void {
  const key = program.command('key').description('Manage the mesh secret')
  const show = key.command('show').description('Show which servers have the present secret')
  addClientOptions(show).action(async (options: CommonOptions) =>
    printKey(context, options, await ask(context, options, 'key', {})),
  )
  const rotate = key.command('rotate').description('Rotate the mesh secret, without a stop')
  addTimeout(addClientOptions(rotate))
    .addHelpText('after', ROTATING)
    .action(async ({ timeoutMs, ...options }: TimedOptions) =>
      printKey(
        context,
        options,
        await ask(context, options, 'key_rotate', { timeout_ms: timeoutMs }, timeoutMs),
      ),
    )
}

export function printKey(
  { stderr, stdout }: CommandContext,
  { json }: CommonOptions,
  key: Given<'key'>,
): void {
  const { awaited, generation, have } = key
  const rest = awaited.length > 0 ? `; it goes to ${awaited.join(', ')} at the next link` : ''
  const count = `${have.length} of ${have.length + awaited.length}`
  if (json) printJson(stdout, key)
  else stdout.write(`${count} servers have generation ${generation} of the mesh secret${rest}\n`)
  if (key.is_unsaved)
    stderr.write(
      `warning: this server could not write ${ROTATED_NAME}, and has the secret only in memory. Mend the cause that its log names, and run \`silo-mesh key rotate\` again\n`,
    )
}
