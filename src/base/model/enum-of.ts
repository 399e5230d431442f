/** Returns an object in which each name is its own value, so that `Enum.NAME` and `'NAME'` are interchangeable. */
export function enumOf<const Name extends string>(names: readonly Name[]): { readonly [Each in Name]: Each } {
  return Object.freeze(Object.fromEntries(names.map((name) => [name, name]))) as { [Each in Name]: Each }
}
