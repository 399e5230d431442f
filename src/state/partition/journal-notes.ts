import { inParts } from '../../base/codec/parts.js'
import type { Generation, OwnWrite } from './own-writes.js'

/** A record that accompanies a local write into this server's journal but is never replicated itself. */
export interface JournalNote {
  /** Returns the encoded record. It is called when the record is appended together with its writes. */
  journalled(): Uint8Array
  /** The cells that replicate the gist of the record. They join the batch of its writes. */
  readonly tallies?: readonly OwnWrite[] | undefined
}

/** Holds the notes of unflushed writes, by generation. */
export class JournalNotes {
  /** The flush of a generation takes its notes, so `MAX_CLOSED_GENERATIONS` bounds them. */
  private readonly waiting = new WeakMap<Generation, JournalNote[]>()

  add(generation: Generation, note: JournalNote): void {
    const notes = this.waiting.get(generation)
    if (notes) notes.push(note)
    else this.waiting.set(generation, [note])
  }

  /** Removes and returns a generation's records, so that they are journalled once even if it is numbered later. */
  take(generation: Generation): readonly Uint8Array[] {
    const notes = this.waiting.get(generation)
    if (!notes) return []
    this.waiting.delete(generation)
    return notes.flatMap((note) => inParts(note.journalled()))
  }
}
