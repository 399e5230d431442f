/** The shortest mesh secret. */
const LEAST_LENGTH = 16

/**
 * Guesses whether a text that should be a path is a secret in the wrong place. A message must then not repeat it. The guess
 * errs on the side of hiding.
 */
export function pathForMessage(path: string): string {
  const name = path.slice(Math.max(path.lastIndexOf('/'), path.lastIndexOf('\\')) + 1)
  const isBase64 = /^[A-Za-z0-9+/]{22,}={0,2}$/.test(path) && /[A-Z]/.test(path) && /[\d+=]/.test(path)
  const mayBeSecret = isBase64 || (name.length >= LEAST_LENGTH && !/\.[a-z]{2,6}$/.test(name))
  return mayBeSecret ? '(not shown, because its name looks like the secret itself)' : path
}
