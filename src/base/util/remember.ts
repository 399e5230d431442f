/** Stores the latest value of a key. Beyond `most` keys, the one that was stored least recently is forgotten. */
export function remember<Key, Value>(latest: Map<Key, Value>, key: Key, value: Value, most: number): void {
  latest.delete(key)
  latest.set(key, value)
  if (latest.size > most) latest.delete(latest.keys().next().value!)
}
