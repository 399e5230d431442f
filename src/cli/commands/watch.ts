import type { Command } from 'commander'
import type { Given } from '../../admin/routes.js'
import { isoTime } from '../../base/util/time-text.js'
import type { CommandContext } from '../../terminal/context.js'
import { painter, printJson } from '../../terminal/output.js'
import { ItemDisplay, placeName } from '../item-display.js'
import { addClientOptions, type CommonOptions, withClient } from './common.js'
import { addItemFilter, type FilterOptions, filterOf } from './item-filter.js'

interface WatchOptions extends CommonOptions, FilterOptions {
  readonly storage?: string
}

export function addWatch(program: Command, context: CommandContext): void {
  const command = program
    .command('watch')
    .description('Follow changes of items, events and links')
    .option('--storage <id>', 'only the quantities of that storage')
  addClientOptions(addItemFilter(command)).addHelpText(
    'after',
    '\nWith --json each change is one object on a line of its own; its field "type" says which;\n' +
      'the first one, "watching", says that from now on nothing is missed. A reader that is too\n' +
      'slow skips steps in between of a quantity; its last value always comes.',
  )
  command.action((options: WatchOptions) => watch(context, options))
}

async function watch(context: CommandContext, options: WatchOptions): Promise<void> {
  const { stdout, stderr, variables, environment } = context
  const { signal, release } = context.interruption()
  const paint = painter(stdout, variables)
  const asked = { storage: options.storage, ...filterOf(options) }
  try {
    await withClient(context, options, async (client) => {
      const display = await ItemDisplay.of(client)
      for await (const item of client.follow('watch', asked, signal)) {
        if (item.type === 'watching') stderr.write('watching; Ctrl-C ends\n')
        if (options.json) {
          printJson(stdout, item)
          continue
        }
        if (item.type === 'change') await display.learn([item.item])
        const when = isoTime(environment.clock.wallMs()).slice(11)
        stdout.write(`${paint(when, 'dim')} ${describe(item, display)}\n`)
      }
    })
  } finally {
    release()
  }
}

function describe(item: Given<'watch'>, display: ItemDisplay): string {
  switch (item.type) {
    case 'watching':
      return `this is ${item.server_id}`
    case 'change':
      return `${placeName(item)}  ${display.item(item.item)}  ${display.amount(item.item, item.quantity)}`
    case 'event':
      return `${item.event_type}  ${item.entity_id}  (from ${item.origin})`
    case 'link_up':
      return `link to ${item.server_id} is open`
    case 'link_down':
      return `link to ${item.server_id} has closed: ${item.reason}`
    case 'link_refused':
      return `link with ${item.peer} refused (${item.reason}): ${item.detail}`
    default: {
      const { type, ...fields } = item
      return `${type}  ${JSON.stringify(fields)}`
    }
  }
}
