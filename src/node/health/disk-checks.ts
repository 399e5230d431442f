/** Reports the judgement of `DiskHealth`. docs/operations/monitoring.md says what a sick disk means for players. */
import { DISK_LIMITS, type DiskCondition } from '../../durable/health/disk-health.js'
import type { DiskWatch } from '../../durable/health/disk-watch.js'
import type { Problem } from './checks.js'
import type { HealthFacts } from './health-facts.js'

const MIB = 1024 * 1024
/** Space gets a warning below the lesser of these. A small volume is judged by its share, or it could never be healthy. */
const SCARCE = { bytes: 1024 * MIB, share: 0.2 } as const

export const DISK_CONDITIONS: readonly DiskCondition[] = ['well', 'slow', 'low', 'hung', 'full', 'failed']

export interface DiskFacts {
  readonly condition: DiskCondition
  /** See `DiskWatch.problem`. */
  readonly problem: string | undefined
  readonly isAside: boolean
  readonly isLow: boolean
  readonly isSlow: boolean
  readonly hangsAlone: boolean
  /** For how long the present write has been pending. */
  readonly waitedMs: number
}

export function diskFactsOf({ health, problem }: DiskWatch): DiskFacts {
  const { condition, hangsAlone, isAside, isLow, isSlow, waitedMs } = health
  return { condition, hangsAlone, isAside, isLow, isSlow, problem, waitedMs }
}

export function* checkJournal({ diskHealth, status }: HealthFacts): Iterable<Problem> {
  if (status.journal === 'full')
    yield {
      severity: 'failure',
      message: 'the disk is full, so writes are refused',
      remedy: 'Free some space. No restart is needed.',
    }
  else if (status.journal === 'failed')
    yield {
      severity: 'failure',
      message: 'the disk reported an error, so writes are refused',
      remedy: 'Check the disk, and restart the server.',
    }
  else if (diskHealth?.isAside || diskHealth?.isSlow || diskHealth?.condition === 'hung')
    yield stallOf(diskHealth)
}

/** A stall that may be common to all servers begins as a warning, or `/readyz` would take them all out at once. */
function stallOf({ hangsAlone, isAside, problem, waitedMs }: DiskFacts): Problem {
  return {
    severity: isAside || hangsAlone || waitedMs >= DISK_LIMITS.hopelessMs ? 'failure' : 'warning',
    message: isAside ? `${problem}, so the server refuses logins and moves` : problem!,
    remedy:
      'Check the volume of the data directory, and what else uses it, such as a backup. No restart is needed once it answers.',
    topic: 'stalled disk',
  }
}

export function* checkSpace({ disk, diskHealth }: HealthFacts): Iterable<Problem> {
  if (!disk || disk.freeBytes >= Math.min(SCARCE.bytes, SCARCE.share * disk.totalBytes)) return
  yield {
    severity: diskHealth?.isLow ? 'failure' : 'warning',
    message: `only ${Math.floor(disk.freeBytes / MIB)} MiB are free on the disk of the data directory`,
    remedy: 'Free some space. Compacting the journal needs four times the size of the state.',
  }
}
