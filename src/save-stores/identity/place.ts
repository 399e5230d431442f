/**
 * Where a store keeps its own metadata: its *records*, which are its identity and the name of its mesh, and the random
 * *tokens* that distinguish it from its copies. A restore renews an identity with `restoredStoreIdentity`.
 */

/** A table of saves has its records in a table `(id, identity)` with this suffix. */
export const IDENTITY_SUFFIX = '_silo_store'
export const ROW_OF_RECORD = { identity: 1, mesh: 2 } as const

/** A folder of saves has each record in a file, followed by a newline. */
export const IDENTITY_FILE = 'silo-store'
export const FILE_OF_RECORD = { identity: IDENTITY_FILE, mesh: 'silo-mesh-name' } as const

/** Each token is an empty file of that name in this subfolder, or a further row among the records. */
export const TOKENS_FOLDER = 'silo-tokens'
export const FIRST_ROW_OF_TOKENS = 100
const LAST_SMALLINT = 32_767

/**
 * Derives a token's candidate rows from its random digits. It is inserted into a free one, because a game may lack the
 * UPDATE privilege.
 */
export function rowsOfToken(token: string): number[] {
  const numbers = token.slice(-24).match(/.{4}/g)!
  return numbers.map(
    (digits) => FIRST_ROW_OF_TOKENS + (Number.parseInt(digits, 16) % (LAST_SMALLINT - FIRST_ROW_OF_TOKENS)),
  )
}
