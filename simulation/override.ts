/**
 * Replaces a method of a class while a simulation runs: mutants break a node this way. The product does not import this
 * folder, and the replacement exists only on the prototype of this process. Returns a function that restores the
 * original. `Run.override` calls it when the run ends, however it ends.
 */
export function override<T extends object, K extends keyof T>(
  target: T,
  name: K,
  replace: Replacement<T, K>,
): () => void {
  const original = target[name]
  if (typeof original !== 'function') throw new TypeError(`${String(name)} is not a method`)
  target[name] = replace(original as T[K] & Method) as T[K]
  return () => {
    target[name] = original
  }
}

/** The type of `override` where the callee restores the original itself, such as `Run.override`. */
export type Override = <T extends object, K extends keyof T>(
  target: T,
  name: K,
  replace: Replacement<T, K>,
) => void

/** Makes the replacement of `T[K]` from the original method. */
export type Replacement<T, K extends keyof T> = (original: T[K] & Method) => ThisMethod<T, T[K]>

// biome-ignore lint/suspicious/noExplicitAny: the bound of "any function" cannot be written without it
type Method = (...args: any[]) => any

type ThisMethod<T, F> = F extends (...args: infer A) => infer R ? (this: T, ...args: A) => R : never
