/** The most logouts that a node keeps for a store that is away, and the most characters of JSON that they may have together. */
export const MAX_PENDING_LOGOUTS = 16_384
export const MAX_PENDING_CHARACTERS = 128 * 1024 * 1024

/** Bounds the memory of the last saves that are still being retried after `callbackTimeoutMs`. */
export class PendingLogouts {
  private count = 0
  private characters = 0

  /** Reserves room for one save. Returns the function that releases it, or undefined if a limit is reached. */
  reserve(characters: number): (() => void) | undefined {
    if (this.count >= MAX_PENDING_LOGOUTS || this.characters + characters > MAX_PENDING_CHARACTERS)
      return undefined
    this.count += 1
    this.characters += characters
    return () => {
      this.count -= 1
      this.characters -= characters
    }
  }
}
