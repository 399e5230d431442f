/** Accounts for work that costs as much as `count` steps, in a generator whose caller pauses after a number of steps. */
export function* steps(count: number): IterableIterator<undefined> {
  for (let step = 0; step < count; step++) yield undefined
}
