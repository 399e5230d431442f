import { firstFew } from '../base/util/first-few.js'
import type { CommandContext } from '../terminal/context.js'
import { askAll, type CommonOptions } from './commands/common.js'

/** Names the worlds that a list of this server's storages lacks, and the servers that have them. */
export async function noteWorldsElsewhere(context: CommandContext, options: CommonOptions): Promise<void> {
  const worlds = await askAll(context, { ...options, json: false }, 'worlds', {})
  const names = worlds.flatMap(({ hosted, hosts, world }) =>
    hosted ? [] : [`${world} (on ${firstFew(hosts)})`],
  )
  if (names.length > 0)
    context.stderr.write(
      `not included, because only other servers host them: the worlds ${names.join(', ')}\n`,
    )
}
