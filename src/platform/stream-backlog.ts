/**
 * streamx has no public count of the bytes that wait in a stream, and its version is not ours to pin, since it comes with other
 * packages. A channel without that count could queue without bound, so it refuses to open.
 */

export const UNKNOWN_STREAMX =
  'the installed version of streamx does not say how many bytes wait in a stream; update silo-mesh, or pin streamx to 2.28.1 with "overrides" in package.json'

/** Returns the bytes that have been written to a stream of streamx and not yet taken, or undefined if its version keeps them elsewhere. */
export function backlogOf(stream: object): number | undefined {
  const buffered = (stream as { _writableState?: { buffered?: unknown } })._writableState?.buffered
  return typeof buffered === 'number' ? buffered : undefined
}
