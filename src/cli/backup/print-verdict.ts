import type { Manifest, SavesOfBackup } from '../../backup/manifest.js'
import type { CommandContext } from '../../terminal/context.js'
import { plain } from '../../terminal/visible.js'
import { ExitCode } from '../exit-codes.js'

export function exitCodeOf({ saves, saves_left_out }: Manifest): number {
  return saves?.consistent === false || saves_left_out !== undefined ? ExitCode.failed : ExitCode.ok
}

/** Says why a backup lacks the saves of its mesh. */
export function printLeftOut({ stderr }: CommandContext, reason: string): void {
  stderr.write(
    `NO saves: this backup holds the storages alone, so it cannot bring any player back\n  ${plain(reason)}\n` +
      '  Give `backup create` the saves with --saves or --saves-command, or pass --storages-only if you want none\n',
  )
}

/** Says whether the mesh and the saves of a backup match. With `isJson`, stdout has all of it already. */
export function printVerdict(
  { stderr, stdout }: CommandContext,
  { consistent, gaps, held_ms, unchecked = [], unheld }: SavesOfBackup,
  isJson: boolean,
): void {
  const lines = [
    consistent
      ? `consistent: the mesh and the saves are of one moment, for which moves were held for ${held_ms} ms`
      : 'NOT consistent: the mesh and the saves may not match',
    ...gaps.map(({ detail, server }) => `  ${server} ${detail}`),
    ...unchecked.map((what) => `not checked: ${what}`),
    ...unheld.map(
      ({ count, names, server }) =>
        `not held: ${count} synchronous ${count === 1 ? 'write' : 'writes'} outside sessions on ${server}, to ${names.join(', ')}. The game's own records of them may differ; see hold_all_writes in config.json or silo-mesh.properties, which is holdAllWrites in Node.js`,
    ),
  ]
  for (const line of lines) (isJson ? stderr : stdout).write(`${plain(line)}\n`)
}
