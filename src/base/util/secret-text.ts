/**
 * Returns a path for a message, unless it may be a secret that was given in the place of its file. That is a guess, which errs on
 * the side of hiding: a text counts as a path only if it begins or ends like one.
 */
export function pathForMessage(path: string): string {
  const name = path.slice(Math.max(path.lastIndexOf('/'), path.lastIndexOf('\\')) + 1)
  const hasExtension = /\.[a-z]{2,6}$/.test(name)
  const isAnchored = /^(\.{0,2}\/|[A-Za-z]:\\)/.test(path)
  const isBase64 = /^[A-Za-z0-9+/]{22,}={0,2}$/.test(path.trim()) && /[A-Z]/.test(path)
  const isOddName = name.length >= 16 && /\d/.test(name)
  const isPath = !path.includes('@') && (hasExtension || (isAnchored && !isBase64 && !isOddName))
  return isPath ? path : '(not shown, because it may be the secret itself)'
}

/** Masks the user, the password and the query of a URL, which need not be well-formed. */
export function urlForMessage(url: string): string {
  return url.replace(/^(\w+:\/\/)?.*@/s, '$1***@').replace(/([?#]).*/s, '$1***')
}
