import { countText } from '../../base/util/count-text.js'
import { firstFew } from '../../base/util/first-few.js'
import { describeSpan } from '../../base/util/span.js'
import type { LedgerShortfall } from '../../history/core/shortfalls.js'
import type { MeshLedgerSums } from '../../history/mesh-ledger.js'
import { isAway } from '../../node/health/absences.js'
import type { HealthFacts } from '../../node/health/health-facts.js'
import { MAX_SUPPLY_ITEMS } from '../../node/status/supply-count.js'
import { DAY_MS, HOUR_MS, type SupplySample } from '../../node/status/supply-history.js'
import type { Supply } from '../../node/status/supply-watch.js'

const NAMES_SHOWN = 5

/** Says why a figure is partial. */
export interface Note {
  readonly code: string
  readonly message: string
}

export function notesOnTotals(
  supply: Supply,
  { day, hour }: Readonly<Record<'hour' | 'day', SupplySample | undefined>>,
  { packFaults, servers }: HealthFacts,
): Note[] {
  const away = servers.filter(isAway).map(({ serverId }) => serverId)
  const elsewhere = servers.flatMap(({ worlds }) => worlds).filter((world) => !supply.worlds.includes(world))
  const changed = [hour, day].flatMap((sample) => (sample ? inOnlyOne(sample.worlds, supply.worlds) : []))
  const knownMs = day ? supply.atMs - day.atMs : DAY_MS
  return notesOf({
    'catching-up': !supply.isCaughtUp && 'This server is still catching up, so the totals may be too small.',
    'storages-damaged':
      packFaults.some(({ fault }) => fault === 'damaged') &&
      'The totals lack the storages that a damaged file makes unreadable. See `silo-mesh doctor`.',
    'servers-away':
      away.length > 0 && `The totals lack the latest writes of servers that are away: ${some(away)}.`,
    'worlds-elsewhere':
      elsewhere.length > 0 &&
      `The totals lack the worlds that this server does not host: ${some(elsewhere)}.`,
    'worlds-changed':
      changed.length > 0 &&
      `The changes include all items of the worlds that this server has begun or ceased to host: ${some(changed)}.`,
    'short-history':
      knownMs < DAY_MS &&
      `This server has counted for only ${describeSpan(knownMs)} since its start, so ${
        knownMs < HOUR_MS ? 'both changes cover' : 'the change of the day covers'
      } no more than that.`,
    'too-many-items':
      supply.uncounted > 0 &&
      `Only ${countText(MAX_SUPPLY_ITEMS)} ids are counted. ${countText(supply.uncounted)} items have other ids, whose totals and changes are wrong.`,
  })
}

export function notesOnLedgers({ gaps, shortfalls, sums, total }: MeshLedgerSums): Note[] {
  const lack = (which: string, ...causes: LedgerShortfall['cause'][]) => {
    const names = shortfalls.flatMap(({ cause, serverId }) => (causes.includes(cause) ? serverId : []))
    return names.length > 0 && `The deposits lack ${which}: ${some(names)}.`
  }
  return notesOf({
    'ledgers-away': lack('whatever no keeper has copied from the servers that did not answer', 'away'),
    'ledgers-gone': lack(
      'lines of servers that are gone or away, which no keeper has',
      'lost',
      'machines',
      'worlds',
    ),
    'ledgers-off': lack('the servers that keep no ledger', 'no-ledger'),
    'ledgers-truncated': lack('part of the servers that had too much to report', 'truncated'),
    'ledgers-short': lack(
      'lines that servers have already removed, which may be only those of machines',
      'removed',
    ),
    'ledger-gaps':
      gaps > 0 &&
      `The deposits lack the lines in gaps of the ledgers, of which there are ${countText(gaps)}.`,
    'ledger-sums-cut':
      total > sums.length &&
      `The deposits are taken from the ${countText(sums.length)} largest of ${countText(total)} sums.`,
  })
}

export function notesOnRollbacks(rollbacks: readonly { id: string; by: string | undefined }[]): Note[] {
  const names = rollbacks.map(({ by, id }) => (by === undefined ? id : `${id} (of ${by})`))
  return notesOf({
    'rolled-back':
      names.length > 0 && `The deposits still include what these rollbacks have reversed: ${some(names)}.`,
  })
}

function notesOf(messages: Readonly<Record<string, string | false>>): Note[] {
  return Object.entries(messages).flatMap(([code, message]) => (message ? [{ code, message }] : []))
}

function inOnlyOne(left: readonly string[], right: readonly string[]): string[] {
  return [...left, ...right].filter((name) => left.includes(name) !== right.includes(name))
}

function some(names: readonly string[]): string {
  return firstFew([...new Set(names)], NAMES_SHOWN)
}
