import { encodeMessage } from '../../../base/codec/encode.js'
import {
  expectArray,
  expectBoolean,
  expectString,
  expectTuple,
  expectUint,
} from '../../../base/codec/expect.js'
import { decodeTuple } from '../../../base/codec/safe-cbor.js'
import { MAX_ITEMS, type WireTuple, type WireValue } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import { isReplicaId, MAX_SERVER_ID_LENGTH, type ReplicaId } from '../../../base/model/identity.js'
import { MAX_PARTITION_LENGTH, MAX_REPLICA_LENGTH } from '../../../state/model/limits.js'
import type { HeldRow } from './host-entry.js'

/**
 * The record, in the strong keys, of a permanently removed server. It passes through three phases:
 * - 'fenced': the server's new writes are refused, and each member reports which of its writes it holds.
 * - 'taken': the final sequence numbers and the successors are fixed.
 * - 'over': the server's cells have been removed everywhere.
 */
export interface Retirement {
  /** The server's latest incarnation. This incarnation and all earlier ones are fenced. */
  readonly last: ReplicaId
  /** The server on which an operator asked for it; the server itself when it has left. */
  readonly by: string
  readonly phase: 'fenced' | 'taken' | 'over'
  /** The latest incarnation of an earlier retirement under this name that is over; '' for none. */
  readonly before: ReplicaId | ''
  /**
   * One portion per partition. In the 'fenced' phase these are left from an earlier round of reports, or name a
   * later replica of the server that has claimed its rights.
   */
  readonly portions: readonly Portion[]
  /** The mesh's time at the fence, which bounds the ledger lines that may be missing. Versions before 0.6.0 omit it. */
  readonly atMs?: number
}

/** One partition of a server that is reclaimed. */
export interface Portion {
  readonly partition: string
  /** The server that folds the retired server's cells in this partition. */
  readonly successor: string
  /**
   * The successor's replica when it was chosen, which shows whether a retirement under its name means this server or an
   * earlier one. Versions before 0.6.0 omit it.
   */
  readonly chosenAs?: ReplicaId | undefined
  /** The final sequence number of each retired replica. No remaining member holds a later write. */
  readonly rows: readonly HeldRow[]
  /** The retired server's cells in this partition have been removed everywhere. */
  readonly isDone: boolean
  /**
   * Every running member has dropped those cells. Nobody waits for the portion any more, but the successor keeps its fold
   * for the members that stopped with a standing report. Versions before 0.6.0 omit it.
   */
  readonly isSettled?: boolean
  /**
   * A server that has dropped the world, and whose cells there still grant rights to the retired one. It must visit the world,
   * because nobody else can rewrite them. Versions before 0.6.0 omit it.
   */
  readonly grantor?: string
}

/** What a member reports about a fenced server, or in its standing report about all servers. */
export interface Holding {
  /** The reporting member's replica. A later incarnation may hold fewer writes and must report again. */
  readonly replica: ReplicaId
  /** Members that the reporter knows of, which must report as well. It omits those that other reports name. */
  readonly knows: readonly string[]
  /** The reporter's partitions that contain writes of the fenced server. */
  readonly portions: readonly HeldPortion[]
  /** The report was written together with the marker that stands for all reports. Versions before 0.6.0 write none. */
  readonly isMarked?: boolean
}

export interface HeldPortion {
  readonly partition: string
  readonly rows: readonly HeldRow[]
  /** The successor would inherit provisional withdrawals that a game may have to act on. Versions before 0.5.0 do not say. */
  readonly needsGame?: boolean
  /** The reporter must fold its own former replicas before it can be a successor. Versions before 0.6.0 do not say. */
  readonly hasFormers?: boolean
  /** The latest replica of the fenced server whose fold is released, and which has no row for that reason. */
  readonly released?: ReplicaId | undefined
}

/** The record, in the strong keys, of a lasting member. */
export interface Standing {
  /** The run that may leave the next report. A report that an earlier run has sent, or a copy, fails to compare. */
  readonly replica: ReplicaId
  readonly starts: number
  /** All that the member holds, for as long as it is stopped. */
  readonly report?: Holding | undefined
  /** It comes with the report of an occasional server. A member that omits it allows logins while its report stands. */
  readonly closing?: Closing | undefined
}

/** How the run of a stopped member has ended. */
export interface Closing {
  /** The time of the stop by the member's clock, or the mesh's time if that is later. Its ledger has no later line. */
  readonly atMs: number
  /** The id of the last run in its ledger. Undefined if it keeps no ledger. */
  readonly run: string | undefined
  /** How many saves, withdrawals and duplicates it has whose moves it may yet reverse, or that a game may still have open. */
  readonly unsettled: number
  /** The partitions in which it has sequence numbers without all the cells below them (invariant D3). */
  readonly incomplete: readonly string[]
}

const MAX_KNOWN = 1_024
const MAX_RUN_LENGTH = MAX_SERVER_ID_LENGTH + 64
/** The part of a value that the names in a report may take. */
const MAX_NAME_BYTES = 48 * 1024
const PHASES = ['fenced', 'taken', 'over'] as const

/** The first of the names, as many as a report has room for. */
export function namesThatFit(names: readonly string[]): string[] {
  let bytes = 0
  return names.slice(0, MAX_KNOWN).filter((name) => {
    bytes += name.length + 2
    return bytes <= MAX_NAME_BYTES
  })
}

export function encodeRetirement({ atMs, before, by, last, phase, portions }: Retirement): Uint8Array {
  const wire = portions.map(
    ({ chosenAs, grantor, isDone, isSettled = false, partition, rows, successor }) => [
      partition,
      successor,
      rowsToWire(rows),
      isDone,
      // The entry of a finished retirement stays for ever, and has no use for these.
      ...(phase === 'over' ? [] : [chosenAs ?? null, isSettled, grantor ?? null]),
    ],
  )
  return encodeValue([PHASES.indexOf(phase), last, by, before, wire, ...(atMs === undefined ? [] : [atMs])])
}

/** @throws FrameError */
export function decodeRetirement(value: Uint8Array): Retirement {
  const fields = expectTuple(decodeTuple(value), 5, 'retirement')
  const before = expectString(fields[3], MAX_REPLICA_LENGTH, 'retirement.before')
  return {
    phase: PHASES[expectUint(fields[0], 'retirement.phase', PHASES.length - 1)]!,
    last: replicaFromWire(fields[1]),
    by: expectString(fields[2], MAX_SERVER_ID_LENGTH, 'retirement.by'),
    before: before === '' ? '' : replicaFromWire(before),
    ...(fields[5] !== undefined && { atMs: expectUint(fields[5], 'retirement.at') }),
    portions: expectArray(fields[4], MAX_ITEMS, 'retirement.portions').map((portion) => {
      const [partition, successor, rows, isDone, chosenAs, isSettled, grantor] = expectTuple(
        portion,
        4,
        'retirement.portion',
      )
      return {
        partition: expectString(partition, MAX_PARTITION_LENGTH, 'retirement.partition'),
        successor: expectString(successor, MAX_SERVER_ID_LENGTH, 'retirement.successor'),
        rows: rowsFromWire(rows),
        isDone: expectBoolean(isDone, 'retirement.is_done'),
        ...(chosenAs && { chosenAs: replicaFromWire(chosenAs) }),
        ...(isSettled === true && { isSettled }),
        ...(grantor && { grantor: expectString(grantor, MAX_SERVER_ID_LENGTH, 'retirement.grantor') }),
      }
    }),
  }
}

export function encodeHolding(holding: Holding): Uint8Array {
  return encodeValue(holdingToTuple(holding))
}

function holdingToTuple({ isMarked = false, knows, replica, portions }: Holding): WireTuple {
  const wire = portions.map(({ hasFormers = false, needsGame = false, partition, released, rows }) => [
    partition,
    rowsToWire(rows),
    needsGame,
    hasFormers,
    released ?? null,
  ])
  return [replica, [...knows], wire, isMarked]
}

/** @throws FrameError */
export function decodeHolding(value: Uint8Array): Holding {
  return holdingFromWire(decodeTuple(value))
}

function holdingFromWire(value: WireValue): Holding {
  const [replica, knows, portions, isMarked] = expectTuple(value, 3, 'holding')
  return {
    replica: replicaFromWire(replica),
    knows: expectArray(knows, MAX_KNOWN, 'holding.knows').map((server) =>
      expectString(server, MAX_SERVER_ID_LENGTH, 'holding.server'),
    ),
    portions: expectArray(portions, MAX_ITEMS, 'holding.portions').map((portion) => {
      const [partition, rows, needsGame = false, hasFormers, released] = expectTuple(
        portion,
        2,
        'holding.portion',
      )
      return {
        partition: expectString(partition, MAX_PARTITION_LENGTH, 'holding.partition'),
        rows: rowsFromWire(rows),
        needsGame: expectBoolean(needsGame, 'holding.needs_game'),
        ...(hasFormers === true && { hasFormers }),
        ...(released && { released: replicaFromWire(released) }),
      }
    }),
    ...(isMarked === true && { isMarked }),
  }
}

export function encodeStanding({ closing, replica, report, starts }: Standing): Uint8Array {
  const later = closing ? [closingToTuple(closing)] : []
  return encodeValue([replica, starts, report ? holdingToTuple(report) : null, ...later])
}

/** @throws FrameError */
export function decodeStanding(value: Uint8Array): Standing {
  const [replica, starts, report, closing] = expectTuple(decodeTuple(value), 3, 'standing')
  return {
    replica: replicaFromWire(replica),
    starts: expectUint(starts, 'standing.starts'),
    ...(report && { report: holdingFromWire(report) }),
    ...(closing && { closing: closingFromWire(closing) }),
  }
}

function closingToTuple({ atMs, incomplete, run, unsettled }: Closing): WireTuple {
  return [atMs, run ?? null, unsettled, [...incomplete]]
}

function closingFromWire(value: WireValue): Closing {
  const [atMs, run, unsettled, incomplete] = expectTuple(value, 4, 'closing')
  return {
    atMs: expectUint(atMs, 'closing.at'),
    run: run === null ? undefined : expectString(run, MAX_RUN_LENGTH, 'closing.run'),
    unsettled: expectUint(unsettled, 'closing.unsettled'),
    incomplete: expectArray(incomplete, MAX_ITEMS, 'closing.incomplete').map((partition) =>
      expectString(partition, MAX_PARTITION_LENGTH, 'closing.partition'),
    ),
  }
}

function rowsToWire(rows: readonly HeldRow[]): WireValue {
  return rows.map(({ number, replica }) => [replica, number])
}

function rowsFromWire(value: WireValue | undefined): HeldRow[] {
  return expectArray(value, MAX_ITEMS, 'retirement.rows').map((row) => {
    const [replica, number] = expectTuple(row, 2, 'retirement.row')
    return { replica: replicaFromWire(replica), number: expectUint(number, 'retirement.number') }
  })
}

function replicaFromWire(value: WireValue | undefined): ReplicaId {
  const replica = expectString(value, MAX_REPLICA_LENGTH, 'retirement.replica')
  if (!isReplicaId(replica)) throw new FrameError('retirement: not a replica id')
  return replica
}

/** A record may be larger than the value of a strong key, and is then stored in parts. */
function encodeValue(tuple: WireTuple): Uint8Array {
  return encodeMessage(tuple, Number.POSITIVE_INFINITY)
}
