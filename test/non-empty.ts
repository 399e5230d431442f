/** Returns the values as a list, and fails if there are none, because a loop of assertions over nothing would pass. */
export function nonEmpty<Value>(values: Iterable<Value>): Value[] {
  const list = [...values]
  if (list.length === 0) throw new Error('there is nothing to check, because the list is empty')
  return list
}
