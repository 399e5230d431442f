const MAX_CHARACTERS = 4_000_000
/** Each entry counts as so many more characters, because growing a large map would stall the event loop. */
const ENTRY_CHARACTERS = 1_000

/** Remembers what was worked out from texts of any length. It starts afresh when it is full. */
export class TextCache<Value> {
  private readonly values = new Map<string, Value>()
  private characters = 0

  get(text: string): Value | undefined {
    return this.values.get(text)
  }

  /** Returns the value. */
  set(text: string, value: Value): Value {
    if (this.characters >= MAX_CHARACTERS) {
      this.values.clear()
      this.characters = 0
    }
    this.characters += text.length + ENTRY_CHARACTERS
    this.values.set(text, value)
    return value
  }
}
