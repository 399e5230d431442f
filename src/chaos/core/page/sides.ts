import type { Fault } from '../history/records.js'

/** Returns the side of a split on which a server is, or undefined if the fault does not separate it from others. */
export function sideOf({ sides }: Fault, server: string): 'A' | 'B' | undefined {
  if (sides?.[0].includes(server)) return 'A'
  return sides?.[1].includes(server) ? 'B' : undefined
}
