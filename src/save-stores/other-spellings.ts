/**
 * Unicode encodes an accented letter either composed (NFC) or decomposed (NFD). The mesh takes both spellings of an id for one
 * player, whereas a store compares ids exactly, so a client that changes its spelling would get a second starter kit.
 */

import { SaveDamagedError } from '../base/model/errors.js'
import { isMoved, MAX_ID_LENGTH, type SaveSlot } from './save-slot.js'

/** Returns the other normal form of the id under which the store has a save, if there is one. */
export async function findOtherSpelling(
  id: string,
  slotOf: (id: string) => SaveSlot,
  signal: AbortSignal,
): Promise<string | undefined> {
  for (const other of otherSpellingsOf(id)) if (await hasSave(slotOf(other), signal)) return other
  return undefined
}

export function otherSpellingsOf(id: string): string[] {
  return [...new Set([id.normalize('NFC'), id.normalize('NFD')])].filter(
    (other) => other !== id && other.length <= MAX_ID_LENGTH,
  )
}

async function hasSave(slot: SaveSlot, signal: AbortSignal): Promise<boolean> {
  try {
    const save = await slot.read({ signal, needsPrimary: true })
    return save !== undefined && !isMoved(save)
  } catch (error) {
    if (error instanceof SaveDamagedError) return true
    throw error
  }
}
