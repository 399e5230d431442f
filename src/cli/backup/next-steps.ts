import { placesOf, type SavesOfBackup } from '../../backup/manifest.js'
import type { Restored, RestoreOptions } from '../../backup/restore.js'
import { setSearchPath } from '../../backup/saves/postgres-search-path.js'
import { folderOfPlace, MARIADB_FILE, PG_RESTORE_FLAGS, POSTGRES_FILE } from '../../backup/saves/save-dump.js'
import { shellWord } from '../../base/util/shell-word.js'
import { CONFIG_NAME } from '../../data-directory/config-file.js'
import { plain } from '../../terminal/visible.js'

const ONLY_ONE_SERVER =
  'this has restored one server and no saves; if all servers are lost and you restore none with --whole-mesh, empty the directory and restore with --whole-mesh and --saves instead'
const END_FORMER_MESH =
  'stop all former servers and the supervisors that would restart them, and empty their data directories, but none that you have restored'
const ONLY_FOR_REHEARSAL =
  "point only the rehearsal's own test server at the restored saves: never a live game at those, and never the test server at the live saves"

/** What is left to do after a restore, in order. `backup` is given if its saves go with this restore. */
export function nextSteps(
  { dataDir, kept, manifest, needsAcceptance, needsReclaim }: Restored,
  { rehearsal, saves: targets, wholeMesh }: RestoreOptions,
  hasGroup: boolean,
  backup?: string,
): string[] {
  const run = (command: string, note: string) =>
    `silo-mesh ${command} --data-dir ${shellWord(dataDir)}    ${note}`
  const game = rehearsal ? 'test server' : 'game'
  // Only a game can start a directory that has no configuration.
  const hasConfig = manifest.files.some(({ name }) => name === CONFIG_NAME)
  const up = hasConfig
    ? run('up', `or start the ${game} that embeds it`)
    : `start the ${game} as the server ${plain(manifest.server_id)}, with the data directory ${shellWord(dataDir)}`
  if (!hasGroup)
    return [
      // With `wholeMesh` another backup recovers the group, and a further such restore would make a second mesh.
      ...(manifest.saves && !wholeMesh ? [ONLY_ONE_SERVER] : []),
      up,
      ...(needsReclaim
        ? [run('reclaim', 'once it is linked, if the original directory is gone for good')]
        : []),
    ]
  const { saves } = manifest
  const hasSaves = saves !== undefined && backup !== undefined
  const load = hasSaves && !targets ? stepsByHand(backup, saves) : []
  const condition = hasSaves
    ? `and every ${game} uses the saves of this backup${saves.consistent ? '' : ', although it is not consistent'}`
    : 'if you accept that what players have moved since the backup is doubled or lost'
  const accept = needsAcceptance
    ? [run('saves accept --before-restore', `once the server runs, ${condition}`)]
    : []
  if (rehearsal)
    return [
      ...load,
      hasSaves ? ONLY_FOR_REHEARSAL : "give the rehearsal's own test server saves that no live game uses",
      up,
      ...accept,
      'leave the live servers as they are, and delete this directory and its saves when the rehearsal is over',
    ]
  return [
    END_FORMER_MESH,
    ...load,
    ...(hasSaves ? ['point every game at the restored saves'] : []),
    up,
    ...accept,
    ...kept.map((name) => `start ${plain(name)} on the directory that is restored from its own backup`),
    hasConfig
      ? run('invite', 'a token for each server that joins again, with an empty directory')
      : 'start the other servers as before, with empty directories; only one that joins with a token needs a new one from `silo-mesh invite`',
  ]
}

function stepsByHand(backup: string, saves: SavesOfBackup): string[] {
  const steps = placesOf(saves).map(({ dialect, kind }, index, { length }) => {
    const folder = `${backup}/${folderOfPlace(index, length)}`
    const path = (name: string) => shellWord(`${folder}/${name}`)
    const commands: Readonly<Record<string, string>> = {
      postgres: `pg_restore ${PG_RESTORE_FLAGS.join(' ')} --dbname <empty database> ${path(POSTGRES_FILE)}`,
      mariadb: `${dialect === 'mysql' ? 'mysql' : 'mariadb'} <empty database> < ${path(MARIADB_FILE)}`,
      // Without the dot, cp would make a subfolder in a folder that exists.
      folder: `cp -R ${path('.')} <new folder of saves>`,
    }
    return commands[kind] ?? `restore what your command has copied, from ${shellWord(folder)}`
  })
  if (saves.kind === 'command') return steps
  const searchPaths = placesOf(saves).flatMap(({ from, search_path = [] }) =>
    search_path.some((schema) => schema !== 'public')
      ? [plain(`${setSearchPath('DATABASE <that database>', search_path)}    for the saves from ${from}`)]
      : [],
  )
  return [
    ...steps,
    ...searchPaths,
    '  or empty the data directory and repeat this command with --saves, which restores and checks the saves',
  ]
}
