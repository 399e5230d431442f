/** The most item keys, and the most texts of operation ids, that a partition interns. Further ones are stored in full. */
export const MAX_SHARED_TEXTS = 32_767
/** Longer texts rarely repeat, and would fill the heap. */
const LONGEST_SHARED_TEXT = 160
/** The number that stands for no text. */
export const NOT_SHARED = 0

interface SharedText {
  readonly number: number
  readonly text: string
  users: number
}

/** Interns texts that many rows repeat, under numbers from 1 to `MAX_SHARED_TEXTS`. A text goes with its last user. */
export class SharedTexts {
  /** At most `MAX_SHARED_TEXTS`, each removed with its last user. */
  private readonly byText = new Map<string, SharedText>()
  private readonly byNumber: (SharedText | undefined)[] = [undefined]
  private readonly freeNumbers: number[] = []

  /** Returns the text's number, which the caller must release, or `NOT_SHARED` if there is no room for the text. */
  acquire(text: string): number {
    if (text.length > LONGEST_SHARED_TEXT) return NOT_SHARED
    const shared = this.byText.get(text) ?? this.add(text)
    if (shared === undefined) return NOT_SHARED
    shared.users += 1
    return shared.number
  }

  textOf(number: number): string {
    return this.byNumber[number]!.text
  }

  release(number: number): void {
    const shared = this.byNumber[number]
    if (shared === undefined || --shared.users > 0) return
    this.byText.delete(shared.text)
    this.byNumber[number] = undefined
    this.freeNumbers.push(number)
  }

  private add(given: string): SharedText | undefined {
    if (this.byText.size >= MAX_SHARED_TEXTS) return undefined
    // A decoded text may be a slice of its whole message, which it would keep alive.
    const text = Buffer.from(given, 'utf16le').toString('utf16le')
    const shared = { number: this.freeNumbers.pop() ?? this.byNumber.length, text, users: 0 }
    this.byText.set(text, shared)
    this.byNumber[shared.number] = shared
    return shared
  }
}
