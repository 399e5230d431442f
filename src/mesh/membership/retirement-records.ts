import { FrameError } from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { StrongKeys } from '../../consensus/group/strong-keys.js'
import type { Operation } from '../../consensus/kv/commands.js'
import {
  HOLDING_PREFIX,
  REPORTED_PREFIX,
  RETIREMENT_PREFIX,
  RETIREMENTS_KEY,
  STANDING_KEY,
  STANDING_PREFIX,
} from '../../consensus/kv/group-keys.js'
import { put } from '../../consensus/registry/values.js'
import {
  decodeHolding,
  decodeRetirement,
  decodeStanding,
  encodeHolding,
  encodeRetirement,
  type Holding,
  namesThatFit,
  type Retirement,
  type Standing,
} from './core/retirement.js'
import { readRecord } from './retirement-parts.js'

/**
 * The decoded entries of the strong keys that retirements use. A change costs the decoding of its own keys, however many
 * servers have been retired and however many members have reported.
 */
export class RetirementRecords {
  /** The retirements that are not over, by server. */
  readonly open = new Map<string, Retirement>()
  /** By retired server and then by member. The reports are removed when their retirement is over, or begins again. */
  readonly reports = new Map<string, Map<string, Holding>>()
  /** One for each lasting member, until it is reclaimed. */
  readonly standing = new Map<string, Standing>()

  constructor(
    private readonly store: StrongKeys,
    private readonly logger: Logger,
  ) {}

  get(server: string): Retirement | undefined {
    return this.open.get(server) ?? this.decode(RETIREMENT_PREFIX + server, decodeRetirement)
  }

  /** Reads everything anew, and returns all retirements. */
  readAll(): Map<string, Retirement> {
    for (const records of [this.open, this.reports, this.standing]) records.clear()
    return this.read(this.store.list(RETIREMENTS_KEY).map(({ key }) => key))
  }

  /** Reads the keys that have changed, and returns the retirements among them. */
  read(keys: Iterable<string>): Map<string, Retirement> {
    const changed = new Map<string, Retirement>()
    for (const key of keys) {
      const [, server = '', member = ''] = key.split('/')
      if (key.startsWith(RETIREMENT_PREFIX)) {
        const entry = this.decode(key, decodeRetirement)
        setOrDelete(this.open, server, entry?.phase === 'over' ? undefined : entry)
        if (entry) changed.set(server, entry)
      } else if (key.startsWith(HOLDING_PREFIX)) {
        const reports = this.reports.get(server) ?? new Map<string, Holding>()
        setOrDelete(reports, member, this.decode(key, decodeHolding))
        setOrDelete(this.reports, server, reports.size > 0 ? reports : undefined)
      } else if (key.startsWith(STANDING_PREFIX))
        setOrDelete(this.standing, server, this.decode(key, decodeStanding))
    }
    return changed
  }

  /** Entries written by a later version are ignored. */
  private decode<Entry>(key: string, decode: (value: Uint8Array) => Entry): Entry | undefined {
    try {
      const value = readRecord(this.store, key)
      return value && decode(value)
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.logger.warn({ key, error }, 'an entry of a retired server cannot be read')
      return undefined
    }
  }
}

function setOrDelete<Value>(map: Map<string, Value>, key: string, value: Value | undefined): void {
  if (value === undefined) map.delete(key)
  else map.set(key, value)
}

export function putEntry(server: string, entry: Retirement): Operation {
  return put(RETIREMENT_PREFIX + server, encodeRetirement(entry))
}

export function deleteReports(server: string): Operation {
  return { kind: 'delete-prefix', prefix: `${HOLDING_PREFIX}${server}/` }
}

/**
 * Deletes the reports on a server for a new round. An absent member may be named nowhere else, and must still be awaited. The
 * names that pass `keeps` stay in an empty report under the retired replica, which counts as no member's.
 */
export function restartReports(
  store: StrongKeys,
  last: ReplicaId,
  keeps: (member: string) => boolean,
): Operation[] {
  const server = serverOfReplica(last)
  const prefix = `${HOLDING_PREFIX}${server}/`
  const named = store.list(prefix).flatMap(({ key }) => [key.slice(prefix.length), ...namesIn(store, key)])
  const knows = namesThatFit([...new Set(named)].filter(keeps))
  if (knows.length === 0) return [deleteReports(server)]
  const names = encodeHolding({ replica: last, knows, portions: [], isMarked: true })
  return [deleteReports(server), put(prefix + server, names)]
}

/** `RetirementRecords` warns of a report that cannot be read. */
function namesIn(store: StrongKeys, key: string): readonly string[] {
  try {
    return decodeHolding(readRecord(store, key)!).knows
  } catch (error) {
    if (!(error instanceof FrameError)) throw error
    return []
  }
}

export function deleteReportMarker(server: string): Operation {
  return { kind: 'delete', key: REPORTED_PREFIX + server }
}

/** Replaces or deletes a member's standing entry, and moves the marker that stands for all of them. */
export function writeStanding(member: string, value: Uint8Array | undefined): Operation[] {
  const key = STANDING_PREFIX + member
  return [put(STANDING_KEY), value ? put(key, value) : { kind: 'delete', key }]
}
