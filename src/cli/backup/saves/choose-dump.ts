import { UsageError } from '../../errors.js'
import { commandDump } from './command-dump.js'
import { folderDump } from './folder-dump.js'
import { mariadbDump } from './mariadb-dump.js'
import { postgresDump } from './postgres-dump.js'
import type { DumpPlace, SaveDump } from './save-dump.js'

export interface SaveFlags {
  readonly saves?: string
  readonly savesCommand?: string
  readonly holdMs?: number
}

/** Returns undefined for a backup of the mesh alone. Nothing runs before `prepare`. @throws UsageError */
export function chooseDump(
  { holdMs, saves, savesCommand }: SaveFlags,
  place: DumpPlace,
): SaveDump | undefined {
  if (saves !== undefined && savesCommand !== undefined)
    throw new UsageError('give either --saves or --saves-command')
  if ((saves ?? savesCommand)?.trim() === '')
    throw new UsageError(
      `${saves === undefined ? '--saves-command' : '--saves'} is empty; is a variable of the shell unset?`,
    )
  if (savesCommand !== undefined) return commandDump(savesCommand, place)
  if (saves === undefined) {
    if (holdMs !== undefined) throw new UsageError('--hold-ms goes with --saves or --saves-command')
    return undefined
  }
  const scheme = /^([a-z][a-z0-9+.:-]*):\/\//i.exec(saves)?.[1]
  if (scheme === undefined && /\b(password|pwd)\s*=/i.test(saves))
    throw new UsageError('--saves takes a folder or a URL. Give the password in PGPASSWORD or MYSQL_PWD')
  if (scheme === undefined) return folderDump(saves, place)
  if (/^postgres(ql)?$/.test(scheme)) return postgresDump(saves, place)
  if (/^(mariadb|mysql)$/.test(scheme)) return mariadbDump(saves, place)
  throw new UsageError(
    `--saves takes a folder, or a URL that begins with postgres:// or mariadb://. For ${scheme}, give --saves-command`,
  )
}
