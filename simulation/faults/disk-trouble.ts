import type { Fault } from './fault.js'

/** Whether a fault fills, stalls or fails the disk of this server, which then steps aside and refuses logins for a while. */
export function troublesDiskOf(faults: readonly Fault[], server: number): boolean {
  return faults.some((fault) => {
    switch (fault.kind) {
      case 'disk-error':
      case 'full-disk':
      case 'sick-disk':
      case 'slow-disk':
        return fault.server === server
      default:
        return false
    }
  })
}
