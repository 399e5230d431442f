/** The rule for the first save of an id that has several Unicode spellings. The mesh takes all of them for one player or chunk. */

import { InvalidArgumentError } from '../../base/model/errors.js'

/** What a store knows of an id with accented letters. */
export interface Spelling {
  readonly id: string
  /** Returns another spelling of the id under which the store has a save. */
  findOther(signal: AbortSignal): Promise<string | undefined>
}

/** Saves are never merged or handed to another spelling, since the game may take the two for different accounts. @throws InvalidArgumentError */
export function requireFirstSpelling(id: string, other: string | undefined): void {
  if (other !== undefined)
    throw new InvalidArgumentError(
      `${escaped(id)} has no save, but its other Unicode spelling ${escaped(other)} has one; log in with that id`,
    )
  // Two first logins at the same moment would not find each other's save, so only one spelling may ever begin one.
  if (id !== id.normalize('NFC'))
    throw new InvalidArgumentError(
      `the new id ${escaped(id)} has decomposed accents; pass it through normalize()`,
    )
}

/** The spellings look alike unless their code points are shown. */
function escaped(id: string): string {
  return JSON.stringify(id).replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}
