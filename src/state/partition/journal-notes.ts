import { inParts } from '../../base/codec/parts.js'
import type { Generation } from './own-writes.js'

/** What own writes take along into the journal of this server, and to no other server. */
export interface JournalNote {
  /** Its record. It goes into the journal now, in one append with the writes. */
  journalled(): Uint8Array
}

/** Notes of writes that no flush has taken yet, by the generation that the writes are in. */
export class JournalNotes {
  private readonly waiting = new WeakMap<Generation, JournalNote[]>()

  add(generation: Generation, note: JournalNote): void {
    const notes = this.waiting.get(generation)
    if (notes) notes.push(note)
    else this.waiting.set(generation, [note])
  }

  /** The records for a generation that goes into the journal: each once, also when it is numbered later. */
  take(generation: Generation): readonly Uint8Array[] {
    const notes = this.waiting.get(generation)
    if (!notes) return []
    this.waiting.delete(generation)
    return notes.flatMap((note) => inParts(note.journalled()))
  }
}
