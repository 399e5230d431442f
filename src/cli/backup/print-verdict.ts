import type { CommandContext } from '../../terminal/context.js'
import { plain } from '../../terminal/visible.js'
import { ExitCode } from '../exit-codes.js'
import { shellWord } from '../shell-word.js'
import type { Manifest } from './manifest.js'
import { MARIADB_FILE, POSTGRES_FILE, SAVES_FOLDER } from './saves/save-dump.js'

export function exitCodeOf({ saves }: Manifest): number {
  return saves?.consistent === false ? ExitCode.failed : ExitCode.ok
}

/** Says whether the mesh and the saves of a backup match. With `isJson`, stdout has all of it already. */
export function printVerdict(
  { stderr, stdout }: CommandContext,
  { consistent, gaps, held_ms, unheld }: NonNullable<Manifest['saves']>,
  isJson: boolean,
): void {
  const lines = [
    consistent
      ? `consistent: the mesh and the saves are of one moment, for which moves were held for ${held_ms} ms`
      : 'NOT consistent: the mesh and the saves may not match',
    ...gaps.map(({ detail, server }) => `  ${server} ${detail}`),
    ...unheld.map(
      ({ count, names, server }) =>
        `not held: ${count} synchronous ${count === 1 ? 'write' : 'writes'} outside sessions on ${server}, to ${names.join(', ')}. The game's own records of them may differ; see the option holdAllWrites`,
    ),
  ]
  for (const line of lines) (isJson ? stderr : stdout).write(`${plain(line)}\n`)
}

/** The commands that bring the saves of a backup back, before any game starts. */
export function stepsForSaves(backup: string, dataDir: string, { saves }: Manifest): string[] {
  if (!saves) return []
  const path = (name = '') => shellWord(`${backup}/${SAVES_FOLDER}${name && `/${name}`}`)
  const commands: Readonly<Record<string, string>> = {
    postgres: `pg_restore --single-transaction --dbname <empty database> ${path(POSTGRES_FILE)}`,
    mariadb: `mariadb <empty database> < ${path(MARIADB_FILE)}`,
    folder: `cp -R ${path()} <new folder of saves>`,
  }
  const restore = commands[saves.kind] ?? `restore what your command has copied, from ${path()}`
  const accept = `silo-mesh saves accept --before-restore --data-dir ${dataDir}    once the server runs, as the backup is not consistent`
  return saves.consistent ? [restore] : [restore, accept]
}
