/**
 * Most phases of a protocol last milliseconds, so a fault at a random time almost never meets them. An ambush waits for
 * a phase, and then strikes the server that is in it or the server on the other side.
 */

import type { ProbeEventName } from '../../src/base/ports/probe.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Fault } from './fault.js'

const WITHDRAWING = ['rightsRequested', 'rightsAnswered', 'withdrawalDecided'] as const
const JOURNALLING = ['journalSnapshotWritten', 'horizonReached', 'startupGraceOver'] as const
const FOLDING = ['foldBegun', 'foldReleased'] as const
const REPLICATING_A_LOG = ['leaderElected', 'logTruncated', 'logCompacted', 'snapshotInstalled'] as const
/** Only the variants of run/with-packs.ts reach these often. */
export const COPYING = ['copyBegun', 'copyInstalling'] as const

/** The phases that each workload reaches. */
const PHASES = {
  everything: [...WITHDRAWING, 'itemsMoved', 'rightsHandedOver', 'hostingChanged', 'leaderElected'],
  mixed: [...JOURNALLING, ...FOLDING, 'storagesPacked'],
  withdrawals: [...WITHDRAWING, ...FOLDING],
  renames: WITHDRAWING,
  checkpoints: [...WITHDRAWING, ...JOURNALLING],
  saves: WITHDRAWING,
  retries: WITHDRAWING,
  chests: WITHDRAWING,
  containers: ['itemsMoved', ...WITHDRAWING],
  transfers: ['itemsMoved', 'leasesExpired', 'rightsAnswered'],
  crossings: ['itemsMoved', 'rightsHandedOver', 'hostingChanged'],
  worlds: ['rightsHandedOver', 'handOverEnded', 'hostingChanged'],
  membership: [...FOLDING, 'rightsHandedOver'],
  strong: [...REPLICATING_A_LOG, 'leasesExpired'],
} as const satisfies Record<string, readonly ProbeEventName[]>

export type Phase = (typeof PHASES)[keyof typeof PHASES][number] | (typeof COPYING)[number]
export const ALL_PHASES: readonly Phase[] = [...new Set(Object.values(PHASES).flat()), ...COPYING]

/** Phases that a drawn ambush seldom meets, each with a workload that is sure to reach it. */
const AIMED: Readonly<Record<string, Phase>> = {
  'term-hunt': 'logTruncated',
  'snapshot-hunt': 'snapshotInstalled',
  'lock-hunt': 'leasesExpired',
  transfers: 'itemsMoved',
}

const BLOWS = ['cut', 'power', 'slow-disk', 'slow-disk-then-power'] as const

export interface Ambush {
  readonly kind: 'ambush'
  /** The server that counts as the opposite side of a phase that names none. */
  readonly server: number
  readonly phase: Phase
  /** Whether the server that reaches the phase is struck, or the one on the other side. */
  readonly side: 'here' | 'opposite'
  readonly blow: (typeof BLOWS)[number]
  /** The time between the phase and the blow, so that the blow also meets the messages and writes that follow. */
  readonly afterMs: number
  readonly forMs: number
}

/** Adds ambushes to half of the runs that have faults, and an aimed one to the runs with even seeds. */
export function withAmbushes(
  run: {
    readonly seed: number
    readonly workload: string
    readonly faults: readonly Fault[]
    readonly safetyMs: number
  },
  servers: number,
  random: SeededRandom,
): readonly Fault[] {
  const phases: readonly Phase[] | undefined = PHASES[run.workload as keyof typeof PHASES]
  const isDrawn = phases !== undefined && run.faults.length > 0 && !random.chance(0.5)
  const firstId = Math.max(-1, ...run.faults.map(({ id }) => id)) + 1
  const draw = (index: number, among: readonly Phase[]): Fault => ({
    id: firstId + index,
    atMs: random.integer(0, Math.floor(run.safetyMs / 4)),
    kind: 'ambush',
    server: random.integer(0, servers - 1),
    phase: random.pick(among),
    side: random.pick(['here', 'opposite'] as const),
    blow: random.pick(BLOWS),
    afterMs: random.pick([0, 0, 2, 20]),
    forMs: random.pick([300, 2_000, 6_000]),
  })
  const ambushes = isDrawn
    ? Array.from({ length: random.integer(2, 8) }, (_, index) => draw(index, phases))
    : []
  const aimed = AIMED[run.workload]
  if (aimed !== undefined && run.seed % 2 === 0) ambushes.push(draw(ambushes.length, [aimed]))
  return [...run.faults, ...ambushes]
}
