import type { BreakKind } from '../../src/virtual/network/network.js'
import type { Ambush } from './ambushes.js'

interface At {
  /**
   * The fault's index in the full schedule. It seeds the fault's own random stream, so removing other faults does
   * not change this one.
   */
  readonly id: number
  /** Virtual milliseconds since the safety phase began. */
  readonly atMs: number
}

/**
 * One thing that goes wrong, as data. Each ends by itself after `forMs`, so that every subset of a schedule
 * is a schedule. Servers are named by number; a fault that cannot happen any more (a server that is down
 * cannot crash) does nothing.
 */
export type Fault = At &
  (
    | { readonly kind: 'crash'; readonly server: number; readonly power: boolean; readonly forMs: number }
    | { readonly kind: 'stop'; readonly server: number; readonly forMs: number }
    | { readonly kind: 'freeze'; readonly server: number; readonly forMs: number }
    | {
        readonly kind: 'lag'
        readonly server: number
        readonly stallMs: number
        readonly everyMs: number
        readonly forMs: number
      }
    | {
        readonly kind: 'partition'
        readonly servers: readonly number[]
        /** Which packets are lost, seen from `servers`. */
        readonly direction: 'both' | 'in' | 'out'
        readonly forMs: number
      }
    | { readonly kind: 'break'; readonly one: number; readonly other: number; readonly how: BreakKind }
    | {
        readonly kind: 'slow-link'
        readonly one: number
        readonly other: number
        readonly factor: number
        readonly forMs: number
      }
    | { readonly kind: 'clock-jump'; readonly server: number; readonly byMs: number }
    | { readonly kind: 'slow-disk'; readonly server: number; readonly factor: number; readonly forMs: number }
    | { readonly kind: 'full-disk'; readonly server: number; readonly forMs: number }
    | { readonly kind: 'disk-error'; readonly server: number; readonly writes: number }
    | { readonly kind: 'flip-bit'; readonly server: number; readonly forMs: number }
    /** A backup is taken now, and put back later while the server is down for `forMs`. */
    | {
        readonly kind: 'restore'
        readonly server: number
        readonly restoreAfterMs: number
        readonly forMs: number
      }
    | { readonly kind: 'wipe'; readonly server: number; readonly forMs: number }
    | SickDisk
    | StoreTrouble
    | Ambush
  )

export type FaultKind = Fault['kind']

/** Only the runs with the suffix `+sick` have these faults. A low disk merely reports that it has little space. */
export interface SickDisk {
  readonly kind: 'sick-disk'
  readonly server: number
  readonly illness: 'full' | 'hung' | 'low' | 'slow'
  readonly forMs: number
}

/** What happens to the store that servers share. */
export interface StoreTrouble {
  readonly kind:
    | 'store-away'
    /** The store accepts requests but processes them only later. */
    | 'store-frozen'
    | 'store-late'
    /** It does what it is asked, and some answers get lost. */
    | 'store-silent'
    /** It comes back without what it acknowledged last. */
    | 'store-loses'
    | 'store-older'
    | 'store-empty'
    /** The store is replaced by that of another mesh. */
    | 'store-stranger'
    | 'store-read-only'
    | 'store-full'
    /** `server` does not reach it. */
    | 'store-cut'
    /** A split brain: `server` keeps using the old store while all others use its replacement. */
    | 'store-split'
    /** Somebody alters a command of its log, or a piece of cells. */
    | 'store-edited'
  readonly server: number
  /** How much it loses, counted in time. */
  readonly backMs: number
  readonly forMs: number
}

export function isStoreTrouble<Given extends { readonly kind: FaultKind }>(
  fault: Given,
): fault is Given & StoreTrouble {
  return fault.kind.startsWith('store-')
}

/** One line for people and for JSON: snake_case, units last. */
export function faultToJson(fault: Fault): Record<string, unknown> {
  const { id: _, ...fields } = fault
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [
      name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
      value,
    ]),
  )
}

export function describeFault(fault: Fault): string {
  const { at_ms: atMs, kind, ...rest } = faultToJson(fault)
  const details = Object.entries(rest).map(([name, value]) => `${name}=${JSON.stringify(value)}`)
  return `${String(atMs).padStart(8)} ms  ${String(kind)}  ${details.join(' ')}`
}
