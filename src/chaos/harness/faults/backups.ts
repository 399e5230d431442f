import { ProcessFailure } from '../../../platform/forked-program.js'
import { runOwnCommand } from '../../../platform/own-command.js'
import { noteBackup, placeOfBackup } from '../backups.js'
import type { FaultRecipe } from '../scripted-fault.js'
import type { Stage } from '../stage.js'
import { kill } from './processes.js'
import { seen } from './words.js'

/** Long enough for a busy machine to hold all servers, and well below the time for which clients may go without progress. */
const KILLED_HOLD_MS = 4_000
/** A dump that never says that its snapshot is fixed, so that the hold is under way for as long as the fault needs. */
const SLOW_DUMP = ['--saves-command', 'sleep 3', '--hold-ms', String(KILLED_HOLD_MS)]

/** Leaves saves that only this server can reconcile, and no login that would have it do so. */
export function crashAndStayAway(stage: Stage, name: string): FaultRecipe {
  const players = stage.requirePlayers()
  const server = stage.server(name)
  const begin = async () => {
    let away: string[] = []
    let comeBack = () => {}
    await stage.until(`unsaved moves on ${name}`, async () => {
      comeBack()
      away = players.playersOn(name)
      comeBack = players.keepAway(away)
      return server.call('strandMoves', away)
    })
    const restart = await kill(stage, [name]).begin()
    const effects = await restart()
    await server.call('ready', undefined)
    const unreconciled = await server.call('unreconciled', undefined)
    return async () => {
      comeBack()
      return [...effects, ...seen(unreconciled, 'saves that the crash has left unreconciled')]
    }
  }
  return { title: `${name} has crashed, and its players stay away`, servers: [name], down: [name], begin }
}

export function killBackup(stage: Stage, copied: string): FaultRecipe {
  const begin = async () => {
    const { command } = await beginSlowBackup(stage, copied)
    command.kill()
    const killedMs = stage.now()
    await stage.until('the end of the hold on all servers', async () => !(await holds(stage)).includes(true))
    const heldMs = stage.now() - killedMs
    return async () => seen(heldMs, 'ms until the hold had ended by itself')
  }
  return {
    title: 'the command of a backup is killed during its hold',
    servers: [...stage.servers.keys()],
    begin,
  }
}

export function killDuringBackup(stage: Stage, copied: string, victim: string): FaultRecipe {
  const killing = kill(stage, [victim])
  const begin = async () => {
    const { command, path, start } = await beginSlowBackup(stage, copied)
    const restart = await killing.begin()
    await noteBackup(stage, { command, path, server: copied, start, killed: victim })
    return restart
  }
  return { ...killing, title: `${victim} is killed during the hold of a backup`, begin }
}

async function beginSlowBackup(stage: Stage, copied: string) {
  const [path, start] = [placeOfBackup(stage), stage.now()]
  const words = ['backup', 'create', path, '--data-dir', stage.server(copied).dataDir, ...SLOW_DUMP]
  const command = runOwnCommand(words, stage.signal)
  await stage.until('a hold on all servers', async () => {
    if (command.exitCode === undefined) return !(await holds(stage)).includes(false)
    await command.ended.catch((error: Error) => Promise.reject(new ProcessFailure(error.message)))
    throw new ProcessFailure('a backup has ended without holding all servers')
  })
  return { command, path, start }
}

function holds(stage: Stage): Promise<boolean[]> {
  return stage.all((server) => server.call('isHeld', undefined))
}
