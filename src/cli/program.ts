import { Command, CommanderError } from 'commander'
import { SiloMeshError } from '../base/model/errors.js'
import { HungStopError } from '../node/lifecycle/hung-stop.js'
import type { CommandContext } from '../terminal/context.js'
import { painter } from '../terminal/output.js'
import { plain, withoutHidden } from '../terminal/visible.js'
import { VERSION } from '../version.js'
import { adviceFor } from './advice.js'
import { withAdvisedDirectory } from './advised-directory.js'
import { addAnchor } from './commands/anchor.js'
import { addAudit } from './commands/audit.js'
import { addBackup } from './commands/backup.js'
import { addChaos } from './commands/chaos.js'
import { addCompletion } from './commands/completion.js'
import { addConfig } from './commands/config.js'
import { addDemo } from './commands/demo.js'
import { addDht } from './commands/dht.js'
import { addDoctor } from './commands/doctor.js'
import { addDuplicate } from './commands/duplicate.js'
import { addHandOver } from './commands/hand-over.js'
import { addHome } from './commands/home.js'
import { addInit } from './commands/init.js'
import { addInvite } from './commands/invite.js'
import { addJoin } from './commands/join.js'
import { addKey } from './commands/key.js'
import { addLeave } from './commands/leave.js'
import { addLedger } from './commands/ledger.js'
import { addMembers } from './commands/members.js'
import { addDashboard, addStop } from './commands/process.js'
import { addRaft } from './commands/raft.js'
import { addRollback } from './commands/rollback.js'
import { addStatus } from './commands/status.js'
import { addStorage } from './commands/storage.js'
import { addTransfer } from './commands/transfer.js'
import { addWatch } from './commands/watch.js'
import { addCompensation, addConflict } from './commands/withdrawal-cases.js'
import { addWorld } from './commands/world.js'
import { guardOptions } from './dropped-options.js'
import { UsageError } from './errors.js'
import { EXIT_CODE_HELP, ExitCode, exitCodeOf } from './exit-codes.js'
import { groupCommands } from './help-groups.js'
import { explainImport } from './missing-package.js'
import { warnOfStanding } from './standing-warning.js'

/** Runs one command line (without the two words of the program itself) and gives its exit code. */
export async function run(words: readonly string[], given: CommandContext): Promise<number> {
  const { context, follow } = withAdvisedDirectory(withoutHidden(given))
  let exitCode: number = ExitCode.ok
  const setExitCode = (code: number) => {
    exitCode = code
  }
  // No timer of the environment keeps the process alive, so a command that only waits would end unfinished with code 0.
  const letProcessEnd = context.environment.keepProcessAlive()
  try {
    await createProgram(context, setExitCode, follow).parseAsync([...words], { from: 'user' })
    return exitCode
  } catch (error) {
    const meaning = explainImport(error)
    report(context, meaning)
    if (error instanceof HungStopError) context.killProcess?.()
    return exitCodeOf(meaning)
  } finally {
    letProcessEnd()
  }
}

/** `prepare` may add a hook that runs before all others. */
export function createProgram(
  context: CommandContext,
  setExitCode: (code: number) => void,
  prepare?: (program: Command) => void,
): Command {
  const program = withCommands(context, setExitCode)
  prepare?.(program)
  addCompletion(program, () => withCommands(context, setExitCode))
  groupCommands(program)
  guardOptions(program, context.stderr)
  warnOfStanding(program, context)
  return program
}

function withCommands(context: CommandContext, setExitCode: (code: number) => void): Command {
  const program = new Command('silo-mesh')
    .description('Shared item storage for networks of game servers, without a broker.')
    .version(VERSION)
    .exitOverride()
    .enablePositionalOptions()
    .configureOutput({
      writeOut: (text) => context.stdout.write(text),
      writeErr: (text) => context.stderr.write(text),
      getOutHasColors: () => false,
      getErrHasColors: () => false,
    })
    .showHelpAfterError('(add --help for usage)')
    .addHelpText('after', EXIT_CODE_HELP)
  addInit(program, context)
  addJoin(program, context, setExitCode)
  addInvite(program, context)
  addStop(program, context, setExitCode)
  addHandOver(program, context)
  addConfig(program, context)
  addStatus(program, context)
  addDoctor(program, context, setExitCode)
  addDashboard(program, context)
  addMembers(program, context, setExitCode)
  addKey(program, context)
  addLeave(program, context)
  addStorage(program, context)
  addWorld(program, context)
  addHome(program, context)
  addAnchor(program, context)
  addTransfer(program, context)
  addConflict(program, context)
  addCompensation(program, context)
  addDuplicate(program, context)
  addAudit(program, context, setExitCode)
  addLedger(program, context, setExitCode)
  addRollback(program, context, setExitCode)
  addBackup(program, context, setExitCode)
  addRaft(program, context)
  addWatch(program, context)
  addDht(program, context)
  addDemo(program, context, setExitCode)
  addChaos(program, context, setExitCode)
  return program
}

function report(context: CommandContext, error: unknown): void {
  // Commander has already printed its error.
  if (error instanceof CommanderError) return
  const { stderr, variables } = context
  const paint = painter(stderr, variables)
  const { message, cause } = error instanceof Error ? error : new Error(String(error))
  const detail = cause instanceof Error && !message.includes(cause.message) ? ` (${cause.message})` : ''
  // Only usage errors are laid out in lines by this program. Any other message may quote a player or a file.
  const lines = error instanceof UsageError ? (message + detail).split('\n') : [message + detail]
  stderr.write(`${paint('silo-mesh:', 'bad')} ${lines.map(plain).join('\n')}\n`)
  const advice = adviceFor(error)
  if (advice !== undefined) stderr.write(`${advice}\n`)
  if (error instanceof SiloMeshError && exitCodeOf(error) !== ExitCode.usage)
    stderr.write(`${paint(`(${error.code}, ${error.retryable ? '' : 'not '}retryable)`, 'dim')}\n`)
  if (exitCodeOf(error) === ExitCode.defect && error instanceof Error) stderr.write(`${error.stack}\n`)
}
