import type { Command } from 'commander'
import type { ServerStanding } from '../base/model/standing.js'
import type { CommandContext } from '../terminal/context.js'
import { ask } from './commands/common.js'

/** The commands that read this server's storages, each with all its subcommands. */
const READERS =
  /^(storage|audit|rollback|conflict|compensation|duplicate|backup create|backup restore-storage) /

const CAUSES: Partial<Record<ServerStanding, string>> = {
  alone: 'is alone, and has not caught up with its peers since it started',
  loading: 'is still loading',
  refused: 'is refused by its mesh',
}

/** Warns before a command reads storages that the server may not have yet, so that nobody takes them for empty. */
export function warnOfStanding(program: Command, context: CommandContext): void {
  program.hook('preAction', async (_, command) => {
    let words = ''
    for (let each = command; each.parent; each = each.parent) words = `${each.name()} ${words}`
    if (!READERS.test(words)) return
    // The command itself reports a server that cannot be asked, or needs none.
    const status = await ask(context, command.opts(), 'status', {}).catch(() => undefined)
    const cause = status?.standing && CAUSES[status.standing]
    if (cause)
      context.stderr.write(
        `warning: this server ${cause}, so storages may be missing, empty or out of date here. See \`silo-mesh status\`.\n`,
      )
  })
}
