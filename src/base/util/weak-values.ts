/** A map that does not keep its values alive: an entry goes when nobody else holds its value any more. */
export class WeakValues<Value extends object> {
  private readonly references = new Map<string, WeakRef<Value>>()
  private readonly pinned = new Map<string, Value>()
  private readonly collected = new FinalizationRegistry<string>((key) => {
    // Another value may have taken the place meanwhile.
    if (this.references.get(key)?.deref() === undefined) this.references.delete(key)
  })

  get size(): number {
    return this.references.size
  }

  get(key: string): Value | undefined {
    return this.references.get(key)?.deref()
  }

  set(key: string, value: Value): void {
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

  *values(): Iterable<Value> {
    for (const reference of this.references.values()) {
      const value = reference.deref()
      if (value !== undefined) yield value
    }
  }
}
