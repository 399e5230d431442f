import { SiloMeshError } from '../../base/model/errors.js'
import { silentLogger } from '../../base/model/logger.js'
import { readTextFile } from '../../base/util/text-file.js'
import { ProcessFailure } from '../../platform/forked-program.js'
import { runOwnCommand } from '../../platform/own-command.js'
import type { PipedProgram } from '../../platform/piped-program.js'
import { addItems, type Items, PLAYER_ITEMS } from '../core/history/plays.js'
import type { Backup } from '../core/history/records.js'
import { createDatabase } from '../players/database-pools.js'
import { startGame } from '../players/start-game.js'
import type { StorePlace } from '../players/store-faults.js'
import type { Stage } from './stage.js'

/** A busy machine must not make a backup inconsistent. */
const HOLD_MS = 60_000
/** A session that has taken a save over may need a moment more to hear from the server that is back. */
const ATTEMPTS = 3
const MAX_MANIFEST_BYTES = 1024 * 1024

interface MadeBackup extends Pick<Backup, 'killed' | 'server' | 'start'> {
  readonly command: PipedProgram
  readonly path: string
}

export function placeOfBackup(stage: Stage): string {
  return `${stage.directory.path}/backup-${Math.round(stage.now())}`
}

/** Backs up a server and the saves with the command, and counts the items in a rehearsal of its restore. */
export async function backUpWithSaves(stage: Stage, server: string): Promise<void> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt++) {
    const [path, start] = [placeOfBackup(stage), stage.now()]
    const flags = [
      '--data-dir',
      stage.server(server).dataDir,
      '--saves',
      stage.saves.at,
      '--hold-ms',
      `${HOLD_MS}`,
    ]
    const command = runOwnCommand(['backup', 'create', path, ...flags], stage.signal)
    if ((await noteBackup(stage, { command, path, server, start })).gaps.length === 0) return
  }
}

/** Waits for the command, and enters its backup into the history. @throws ProcessFailure if it has made none */
export async function noteBackup(stage: Stage, { command, path, ...facts }: MadeBackup): Promise<Backup> {
  const failure = await command.ended.catch((error: Error) => error)
  const text = await readTextFile(stage.environment.disk, `${path}/backup.json`, MAX_MANIFEST_BYTES)
  if (text === undefined) throw new ProcessFailure(`no backup was made: ${String(failure)}`)
  const { saves } = JSON.parse(text) as {
    saves: { held_ms: number; gaps: { server: string; detail: string }[] }
  }
  const gaps = saves.gaps.map(({ detail, server }) => `${server} ${detail}`)
  const isCounted = gaps.length === 0 && facts.killed === undefined
  const restored = isCounted ? await rehearse(stage, path, facts.server).catch(asFailure) : {}
  const backup: Backup = {
    type: 'backup',
    ...facts,
    exitCode: command.exitCode!,
    heldMs: saves.held_ms,
    gaps,
    ...restored,
  }
  stage.backups.push(backup)
  return backup
}

/** The node gets the live mesh's options, as a careless game would pass them, and every player logs in. */
async function rehearse(
  stage: Stage,
  backup: string,
  serverId: string,
): Promise<Pick<Backup, 'items' | 'refused'>> {
  const dataDir = `${backup}-mesh`
  const saves = await emptyPlace(stage, backup)
  const words = ['backup', 'restore', backup, '--rehearsal', '--data-dir', dataDir, '--saves', saves.at]
  await runOwnCommand(words, stage.signal).ended
  const peers = stage.awake.map(({ port }) => `ws://127.0.0.1:${port}`)
  const secret = Buffer.from(stage.secret, 'hex')
  const game = await startGame(
    { clusterId: stage.cast.cluster, serverId, dataDir, secret, peers, logger: silentLogger },
    { ...stage.gameWith(saves), takesBackups: false },
  )
  const { node } = game
  const items: Items = {}
  const refused: string[] = []
  try {
    await node.ready
    for (const player of stage.requirePlayers().facts.names) {
      const { isAccepted, session, state } = await game.logIn(player)
      if (isAccepted || session.awaitedServers.length > 0) refused.push(player)
      for (const [item, amount] of Object.entries(state.items)) addItems(items, item, amount)
      for (const { amount, text } of session.debts) addItems(items, text, Number(amount))
      await session.close()
    }
    if (stage.requirePlayers().facts.chunk)
      for (const [item, amount] of Object.entries(await (await game.loadChunk()).countAndClose()))
        addItems(items, item, amount)
    for (const { id } of node.storageIds())
      for (const { item, quantity } of node.storage(id).items({ prefix: PLAYER_ITEMS }))
        addItems(items, item, Number(quantity))
  } finally {
    await game.stop()
  }
  return { items, refused }
}

async function emptyPlace(stage: Stage, backup: string): Promise<StorePlace> {
  const { at, type } = stage.saves
  if (type === 'folder') return { type, at: `${backup}-saves` }
  return { type, at: await createDatabase(type, at, `rehearsal_${stage.backups.length}`) }
}

function asFailure(error: unknown): never {
  throw error instanceof SiloMeshError
    ? new ProcessFailure(`a backup cannot be restored: ${error.message}`)
    : error
}
