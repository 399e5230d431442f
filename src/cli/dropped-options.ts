import type { Command } from 'commander'
import type { TextSink } from '../terminal/context.js'
import { appended, appendedHostPort } from './commands/common.js'

const FLAG = /^--[a-z-]+$/
const COLLECTING: readonly unknown[] = [appended, appendedHostPort]

/**
 * Commander silently drops all but the last value of an option, and the options before a subcommand's name. It also takes
 * the next option for a missing value. Such cases get only a warning, because scripts may rely on them.
 */
export function guardOptions(command: Command, stderr: TextSink): void {
  for (const option of command.options) {
    command.on(`option:${option.name()}`, (value?: string) => {
      if (value && FLAG.test(value))
        stderr.write(`warning: ${value} is taken as the value of ${option.long}, and not as an option\n`)
    })
    if (!(option.required || option.optional) || option.variadic || COLLECTING.includes(option.parseArg))
      continue
    let count = 0
    command.on(`option:${option.name()}`, () => {
      if (++count === 2)
        stderr.write(`warning: ${option.long} is given more than once, and only its last value counts\n`)
    })
  }
  command.hook('preAction', (_, acting) => {
    for (const [name, value] of Object.entries(command.opts()))
      if (command.getOptionValueSource(name) === 'cli' && acting.getOptionValueSource(name) !== 'cli')
        acting.setOptionValueWithSource(name, value, 'cli')
  })
  for (const subcommand of command.commands) guardOptions(subcommand, stderr)
}
