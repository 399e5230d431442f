/**
 * A map that keeps only its newest values alive. An older entry goes when nobody else holds its value any more. The
 * newest are held strongly because following a `WeakRef` costs several times as much as a lookup.
 */
export class WeakValues<Value extends object> {
  /** The newest values up to the limit, which are held strongly. A newer one pushes the oldest out. */
  private readonly newest = new Map<string, Value>()
  /** One iterator serves all evictions, since a new one would first skip every deleted slot of the map. */
  private oldest: Iterator<[string, Value]> | undefined
  /** Every value that is still alive. Its row is removed after it has been collected. */
  private readonly references = new Map<string, WeakRef<Value>>()
  /** The values that are held strongly until their owner unpins them. */
  private readonly pinned = new Map<string, Value>()
  private readonly collected = new FinalizationRegistry<string>((key) => {
    // Another value may have taken the place meanwhile.
    if (this.references.get(key)?.deref() === undefined) this.references.delete(key)
  })

  constructor(private readonly mostHeld: number) {}

  get size(): number {
    return this.newest.size + this.references.size
  }

  get(key: string): Value | undefined {
    return this.newest.get(key) ?? this.references.get(key)?.deref()
  }

  /** Adds a value for a key that has none. */
  set(key: string, value: Value): void {
    this.newest.set(key, value)
    if (this.newest.size <= this.mostHeld) return
    this.oldest ??= this.newest.entries()
    this.weaken(...(this.oldest.next().value as [string, Value]))
  }

  private weaken(key: string, value: Value): void {
    this.newest.delete(key)
    this.references.set(key, new WeakRef(value))
    this.collected.register(value, key)
  }

  /** A pinned value stays although nobody else holds it. */
  setPinned(key: string, isPinned: boolean): void {
    const value = isPinned ? this.get(key) : undefined
    if (value === undefined) this.pinned.delete(key)
    else this.pinned.set(key, value)
  }

  getPinned(key: string): Value | undefined {
    return this.pinned.get(key)
  }

  pinnedValues(): Iterable<Value> {
    return this.pinned.values()
  }

  *values(): Iterable<Value> {
    yield* this.newest.values()
    for (const reference of this.references.values()) {
      const value = reference.deref()
      if (value !== undefined) yield value
    }
  }
}
