import type { Command } from 'commander'
import { withDataDir } from '../base/model/advised-commands.js'
import type { CommandContext, TextSink } from '../terminal/context.js'
import type { CommonOptions } from './commands/common.js'

/** The commands whose standard output has advice. That of the others is data, which must stay as it is. */
const REPORTS = ['audit', 'backup', 'doctor', 'key', 'leave', 'members', 'raft', 'rollback', 'status', 'stop']
/** These run a server, whose log has its directory already and may be JSON. */
const SERVERS = ['join', 'up']

/** Gives every command that the output advises the `--data-dir` that the user has typed. Call `follow` before the program parses. */
export function withAdvisedDirectory(given: CommandContext): {
  readonly context: CommandContext
  follow(program: Command): void
} {
  const directories: { stdout?: string | undefined; stderr?: string | undefined } = {}
  const advising = (name: 'stdout' | 'stderr'): TextSink => ({
    ...given[name],
    write: (text) => given[name].write(withDataDir(text, directories[name])),
  })
  return {
    context: { ...given, stdout: advising('stdout'), stderr: advising('stderr') },
    follow(program) {
      program.hook('preAction', (_, command) => {
        const { dataDir, json } = command.opts<CommonOptions>()
        const name = (command.parent === program ? command : command.parent!).name()
        if (!SERVERS.includes(name)) directories.stderr = dataDir
        if (REPORTS.includes(name) && !json) directories.stdout = dataDir
      })
    },
  }
}
