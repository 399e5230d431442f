/** The most logouts that a node keeps for a store that is away, and the most characters of JSON that they may have together. */
export const MAX_HELD_LOGOUTS = 16_384
export const MAX_HELD_CHARACTERS = 128 * 1024 * 1024

/** Bounds the memory of the last saves that outlast `callbackTimeoutMs`. */
export class HeldLogouts {
  private count = 0
  private characters = 0

  /** Returns the function that frees the place again, or undefined if there is none. */
  hold(characters: number): (() => void) | undefined {
    if (this.count >= MAX_HELD_LOGOUTS || this.characters + characters > MAX_HELD_CHARACTERS) return undefined
    this.count += 1
    this.characters += characters
    return () => {
      this.count -= 1
      this.characters -= characters
    }
  }
}

/** The state of a session without an inventory need not be JSON. What cannot be measured is bounded only by number. */
export function charactersOf(state: unknown): number {
  try {
    return JSON.stringify(state, (_, value) => (typeof value === 'bigint' ? String(value) : value)).length
  } catch {
    return 0
  }
}
