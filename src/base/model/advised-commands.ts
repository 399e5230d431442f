/**
 * Messages advise commands without knowing the reader's data directory. The command line, the log and a failed login add it on the
 * way out. For that, a message puts a command into backquotes, or after a colon at the end of a line. If the command is for another
 * server, "on" or "there" follows it.
 */

import { shellWord } from '../util/shell-word.js'

/** A part of a word that `shellWord` has quoted. It may hold anything, such as a backquote or a flag. */
const QUOTED = /(?<![\w\\])'[^'\n]*'/g
const COMMAND = String.raw`silo-mesh [a-z](?:${QUOTED.source}|(?<=[\w\\])'|[^\`'\n])*`
const ADVISED = new RegExp(String.raw`(?<=\`)${COMMAND}(?=\`( on | there\b)?)|(?<=: )${COMMAND}(?=\n)`, 'g')
/** These ask no server, make a new directory, or name theirs already. */
const NEEDS_NO_DIRECTORY =
  /^silo-mesh (init|join|dht|demo|chaos|completion|backup (verify|restore))( |$)| (--help|--data-dir|-d)( |$)/

export function withDataDir(text: string, dataDir: string | undefined): string {
  return dataDir === undefined ? text : completed(text, shellWord(dataDir))
}

/** For advice that another server has given about itself. */
export function withDataDirOf(text: string, serverId: string): string {
  return completed(text, `<directory of ${serverId}>`)
}

/** An uncaught error is printed by its stack, which has a copy of the message. */
export function addDataDirTo(error: Error, dataDir: string | undefined): void {
  const { message, stack } = error
  error.message = withDataDir(message, dataDir)
  if (stack !== undefined) error.stack = stack.replace(message, () => error.message)
}

/** How a command names the save of a scope such as `player:steve`. */
export function flagOfScope(scope: string): string {
  const [kind, ...id] = String(scope).split(':')
  return `--${kind} ${shellWord(id.join(':'))}`
}

function completed(text: string, directory: string): string {
  return text.replace(ADVISED, (command, elsewhere: string | undefined) =>
    NEEDS_NO_DIRECTORY.test(command.replace(QUOTED, "''"))
      ? command
      : `${command} -d ${elsewhere ? '<its directory>' : directory}`,
  )
}
