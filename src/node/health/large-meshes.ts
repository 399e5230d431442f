/** The checks that only a large, busy mesh can fail. docs/operations/sizing.md says what fits. */
import { describeSpan } from '../../base/util/span.js'
import { MAX_COPIED_BYTES } from '../../durable/ledger/copy-store.js'
import type { Problem } from './checks.js'
import type { HealthFacts } from './health-facts.js'

const GIB = 2 ** 30
const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS

/** A hub is overloaded if arrived messages wait for this share of the time. A join or a snapshot stays well below it. */
export const OVERLOADED_SHARE = 0.8
/** Copies that the size limit has cut below this are of little use to somebody who looks into a lost server. */
export const LEAST_REACH_MS = HOUR_MS

export function* checkHubLoad({ load, status }: HealthFacts): Iterable<Problem> {
  if (!load || load.backlogShare < OVERLOADED_SHARE || status.tier !== 'core' || status.standing !== 'ready')
    return
  const { serverId } = status
  const remedies = [
    load.usesRounds ? [] : 'Set `rounds` to true on all servers.',
    load.isHub
      ? `Set \`hub: 'never'\` on ${serverId}, and \`hub: 'prefer'\` on servers that have a core to spare.`
      : `Move the game of ${serverId} elsewhere, or give it a faster core.`,
    'See docs/operations/sizing.md.',
  ]
  yield {
    severity: 'warning',
    message: `the ${load.isHub ? 'hub' : 'voter'} ${serverId} cannot keep up with its peers' messages, which delays moves and loans`,
    remedy: remedies.flat().join(' '),
  }
}

export function* checkLedgerCopies({ status: { ledgerCopies, serverId } }: HealthFacts): Iterable<Problem> {
  if (!ledgerCopies?.isCutBySize || ledgerCopies.reachMs >= LEAST_REACH_MS) return
  const { bytes, reachMs } = ledgerCopies
  const forDay = Math.ceil((bytes * DAY_MS) / Math.max(reachMs, 1_000) / GIB) * GIB
  const setting = (most: number) =>
    `\`ledger.maxCopiedBytes\` to ${most} (${Math.round(most / GIB)} GiB) on ${serverId}, which config.json spells \`max_copied_bytes\``
  yield {
    severity: 'warning',
    message: `the keeper ${serverId} has copies of the other servers' ledgers for only the last ${describeSpan(reachMs)}, because of their size limit`,
    remedy:
      forDay <= MAX_COPIED_BYTES
        ? `For a day, set ${setting(forDay)}, if its disk has the room. Further keepers would share these copies.`
        : `A day would take ${forDay / GIB} GiB, which is more than one keeper holds. Set ${setting(MAX_COPIED_BYTES)}, and add keepers, which share these copies.`,
  }
}
