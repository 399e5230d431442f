import { placeOfSaves } from '../../base/model/database-url/place.js'
import { UsageError } from '../../base/model/program-errors.js'
import { isFolder } from '../../platform/is-folder.js'
import { commandDump } from './command-dump.js'
import { folderDump } from './folder-dump.js'
import { mariadbDump } from './mariadb-dump.js'
import { postgresDump } from './postgres-dump.js'
import { type DumpPlace, folderOfPlace, type SaveDump, type SaveLoad } from './save-dump.js'

const DUMPS = { folder: folderDump, postgres: postgresDump, mariadb: mariadbDump }

export interface SaveFlags {
  readonly saves?: readonly string[]
  readonly savesCommand?: string
  readonly storagesOnly?: boolean
  readonly holdMs?: number
}

/** Returns no dump unless a flag names the saves. Nothing runs before `prepare`. @throws UsageError */
export function chooseDumps(
  { saves = [], savesCommand }: SaveFlags,
  backup: string,
  common: Omit<DumpPlace, 'directory'>,
): SaveDump[] {
  const placeAt = (index: number, places: number) => ({
    ...common,
    directory: `${backup}/${folderOfPlace(index, places)}`,
  })
  if (savesCommand !== undefined) {
    if (saves.length > 0) throw new UsageError('give either --saves or --saves-command')
    requireText('--saves-command', savesCommand)
    return [commandDump(savesCommand, placeAt(0, 1))]
  }
  const dumps = saves.map((text, index) => DUMPS[kindOfPlace(text)](text, placeAt(index, saves.length)))
  const repeated = dumps.find((dump, index) => dumps.findIndex(({ from }) => from === dump.from) !== index)
  if (repeated) throw new UsageError(`--saves names ${repeated.from} twice. Give each place once`)
  return dumps
}

/** Tells what a value of `--saves` names. @throws UsageError */
export function kindOfPlace(text: string): SaveLoad['kind'] {
  requireText('--saves', text)
  const place = placeOfSaves(text)
  if (place.kind === 'postgres' || place.kind === 'mariadb') return place.kind
  const expected = '--saves takes a folder, or a URL that begins with postgres://, mariadb:// or mysql://'
  if (place.kind === 'unsupported')
    throw new UsageError(`${expected}. A backup of ${place.scheme} needs --saves-command`)
  if (/\b(password|pwd)\s*=/i.test(text))
    throw new UsageError('--saves takes a folder or a URL. Give the password in PGPASSWORD or MYSQL_PWD')
  if (place.kind === 'mistyped' && !isFolder(text))
    throw new UsageError(`${expected}. This is neither, because ${place.mistake}`)
  return 'folder'
}

function requireText(flag: string, text: string): void {
  if (text.trim() === '') throw new UsageError(`${flag} is empty; is a variable of the shell unset?`)
}
