import { resolve } from 'node:path'
import { splitPassword } from '../../base/model/database-url/password.js'
import { placeOfSaves, withoutPassword } from '../../base/model/database-url/place.js'
import type { GameOptions } from '../game-server.js'

/**
 * What `backup create` copies without a flag. It is undefined if the game brings all of its stores, or if a password
 * could end up in the backup's manifest.
 */
export function placeForBackups(
  saves: string,
  { chunk, player }: GameOptions<unknown, unknown>,
): { place: string; password?: string } | undefined {
  if (![player, chunk].some((each) => each && typeof (each.store ?? '') === 'string')) return undefined
  const { kind } = placeOfSaves(saves)
  if (kind === 'folder') return { place: resolve(saves) }
  if (kind === 'mistyped') return withoutPassword(saves) === saves ? { place: resolve(saves) } : undefined
  const split = splitPassword(saves)
  return split && { place: split.url, ...(split.password && { password: split.password }) }
}
