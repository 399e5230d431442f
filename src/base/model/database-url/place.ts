/** Tells what the setting `saves` of a game, or the flag `--saves` of a backup, names. No result repeats the text, which may hold a password. */

export type PlaceOfSaves =
  | { readonly kind: 'postgres' | 'mariadb' | 'folder' }
  | { readonly kind: 'unsupported'; readonly scheme: string }
  /** It is a valid path too, and an earlier version may have made a folder of it. */
  | { readonly kind: 'mistyped'; readonly mistake: string }

const MISTAKES: readonly (readonly [RegExp, string])[] = [
  [/^\s*["'`“‘]/, 'it begins with a quotation mark, which `docker run --env-file` does not remove'],
  [/^\s*jdbc:/i, 'it begins with jdbc:, which only Java understands'],
  [/\$[{(]|\{\{|^\$[A-Za-z_]|^%\w+%/, 'it has a variable that nothing has expanded'],
  [/^(undefined|null)$/, 'it is the text of a variable that is not set'],
  [
    /(^|[\s/\\])(psql|mariadb|mysql)(\.exe)?\s+[-'"]|^\s*(PG[A-Z]+|MYSQL_[A-Z_]+)=/,
    'it is the command line of a client',
  ],
  [/^\s*(sqlite3?|file|rediss?|mongodb):/i, 'it is a URL of something that cannot hold saves'],
  [/:\/\//, 'something stands before its URL, such as a space or the name of a variable'],
  [/^\s*(postgres(ql)?|mariadb|mysql)(:|;?\/\/)/i, 'its scheme is not followed by ://'],
  [/^(\/\/)?[^/\\:]{2,}:.*@|^[^/\\:]{2,}:\d+\//, 'it looks like a URL without its scheme'],
  [
    /^\s*([^/\\:]{2,}|\[[\da-f:.]+\]):\d+\s*($|[/?])/i,
    'it is a host and a port, without a scheme and a database',
  ],
  [/^\s*\w[\w.-]*@\w[\w.-]*\/[^/\\]+$/, 'it looks like a URL without its scheme'],
]

/** A password as the clients of the databases take it. */
const ON_COMMAND_LINE = /(PGPASSWORD=|MYSQL_PWD=|(?<=(?:mysql|mariadb)\b.*) -p)(?:'[^']*'|"[^"]*"|\S+)/

/** Whether the name of a folder could as well be that of a host, perhaps with a user or a database. */
export function mayBeHost(folder: string): boolean {
  return /^\s*(localhost|postgres(ql)?|mariadb|mysql|db|database|[\w-]+([.@][\w-]+)+)(\/[^/\\]*)?\s*$/i.test(
    folder,
  )
}

export function placeOfSaves(text: string): PlaceOfSaves {
  const scheme = /^([a-z][a-z0-9+.-]*):\/\//i.exec(text)?.[1]?.toLowerCase()
  if (scheme === 'postgres' || scheme === 'postgresql') return { kind: 'postgres' }
  if (scheme === 'mariadb' || scheme === 'mysql') return { kind: 'mariadb' }
  if (scheme !== undefined) return { kind: 'unsupported', scheme }
  const mistake = MISTAKES.find(([pattern]) => pattern.test(text))?.[1]
  return mistake === undefined ? { kind: 'folder' } : { kind: 'mistyped', mistake }
}

/**
 * For the path of a folder that was made of a mistyped URL, or a text that quotes that path. The colon of a drive begins no password.
 */
export function withoutPassword(path: string, text = path): string {
  const [assigned, name] = ON_COMMAND_LINE.exec(path) ?? []
  const rest = assigned ? text.replaceAll(assigned, `${name}***`) : text
  const credentials = /(?<!^[a-z]):.*@/is.exec(path)?.[0]
  return credentials ? rest.replaceAll(credentials, ':***@') : rest
}
