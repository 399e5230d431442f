/**
 * Tells every server how many sessions each save has had, so that any of them can tell an older copy (invariant U20). A save's *number* counts the
 * sessions of one *line*, which begins with the first of them, and again whenever an older copy has been accepted.
 *
 *     cell: key = a hash of the scope, value = [expiry, line, number, minute, a hash of the replica that has stored the save, …logout]
 *
 * The logout, once the session has one, is its mark without the scope, and the version of the game. It is only a hint for a claim,
 * until a further field says that the store has acknowledged it. Release 1.0.0 ignores that field.
 * The session of an engine has its `EngineRole` there instead. A server that begins another line keeps its last
 * number of the former one in a second cell, so that the copies of a deleted save are still judged.
 * A cell expires only while its server runs. Its minute ends it in time with an operator's acceptance.
 */

import { contentHash } from '../../base/util/content-hash.js'
import type { MarkFacts } from '../../durable/checkpoints/mark.js'
import { namespaceOf } from '../../durable/checkpoints/tally-cells.js'
import { SHARED_PARTITION } from '../../durable/commit/partitions.js'
import { CellKind, type ObjectValue } from '../../state/model/cell.js'
import { freshLine, lineJustBegun, linesFrom, type Origin } from '../core/first-line.js'
import { parseSaveMark, type SaveMark } from '../core/save-mark.js'
import { isBehind, NUMBER_KEPT_MS, type SaveNumber, type StoredLogout } from '../core/save-number.js'
import type { SaveParts } from '../save-parts.js'

/** Beyond this many saves with a session within `NUMBER_KEPT_MS`, further ones are not checked. */
const MAX_NUMBERED_SAVES = 500_000
const MINUTE_MS = 60_000
/** The length of a value that names the session of an engine. One with a logout is longer. */
const ENGINE_FIELDS = 6
const ENDED = 'ended:'
const CLOSED = 'closed:'
/** Follows a logout that the store has acknowledged. */
const STORED = 1

/** The clean last save of a session, which may not be stored yet. */
interface Logout {
  readonly mark: SaveMark
  readonly gameVersion: number
}

/** The session of an engine of which a save is stored. */
export interface EngineSession extends SaveNumber {
  /** The text of its checkpoint. */
  readonly checkpoint: string
}

/**
 * A session that may move items is named by its checkpoint, without the scope. One that has closed before it could is no rival of
 * any other, but its handover has ended those which the former owner had resumed, so it names that server after a prefix.
 * The checkpoint of a line's first session gets another prefix at its close.
 */
type EngineRole = { readonly checkpoint: string } | { readonly ended: string }

export class SaveNumbers {
  private hasWarned = false

  constructor(
    private readonly parts: Pick<SaveParts, 'checkedClock' | 'host' | 'logger' | 'partition' | 'runningTime'>,
  ) {}

  /** Call it only once a save with this number is stored. A number that is never recorded makes nothing look outdated. */
  record(scope: string, { line, number }: SaveNumber, role?: EngineRole): void {
    const { checkedClock, host, logger, partition, runningTime } = this.parts
    if (!host.isWritable) return
    const shared = partition(SHARED_PARTITION)!
    const namespace = shared.table.namespace(CellKind.saveNumber, '')
    const key = keyOf(scope)
    if (namespace.entries.size >= MAX_NUMBERED_SAVES && !namespace.entries.has(key)) {
      if (!this.hasWarned)
        logger.warn(
          {},
          `the mesh has the numbers of ${MAX_NUMBERED_SAVES} saves, so an older copy of a further one may go unnoticed`,
        )
      this.hasWarned = true
      return
    }
    const before = this.ownValueOf(scope)
    if (before && numberIn(before).line !== line && namespace.entries.size < MAX_NUMBERED_SAVES) {
      const [expiresAtMs, ...rest] = before
      shared.own.setObject(shared.table.entry(namespace, formerKey(key)), [expiresAtMs, ...rest.slice(0, 4)])
    }
    const expiresAtMs = Math.ceil(runningTime.nowMs()) + NUMBER_KEPT_MS
    shared.own.setObject(shared.table.entry(namespace, key), [
      expiresAtMs,
      line,
      number,
      Math.floor(checkedClock.latestMs() / MINUTE_MS),
      namespaceOf(shared.ownReplica.replica),
      ...(role ? ['ended' in role ? ENDED + role.ended : role.checkpoint.slice(0, -scope.length)] : []),
    ])
    host.groupOf(shared)
  }

  /** Adds the logout to the number that this replica has recorded for its session. */
  recordLogout({ gameVersion, mark }: Logout, { isStored = false } = {}): void {
    const { scope } = mark.checkpoint
    this.replaceRole(scope, [mark.text.slice(0, -scope.length), gameVersion, ...(isStored ? [STORED] : [])])
  }

  /** Records the close of an engine's session if it is the first of its line. Only `openFirstSessions` needs to know. */
  recordClose({ scope, text }: MarkFacts): void {
    const recorded = this.ownValueOf(scope)
    const unnamed = text.slice(0, -scope.length)
    if (recorded?.[2] === 1 && recorded[5] === unnamed) this.replaceRole(scope, [CLOSED + unnamed])
  }

  /** The logout of the latest session that this server has heard of, if that has ended. */
  lastLogout(scope: string): Logout | undefined {
    const recorded = this.of(scope)
    const [latest] = this.valuesAt(keyOf(scope))
      .filter((value) => !isBehind(numberIn(value), recorded))
      .sort((one, other) => (other[3] as number) - (one[3] as number))
    const [unnamed, gameVersion] = latest?.slice(5) ?? []
    const mark = typeof unnamed === 'string' ? parseSaveMark(unnamed + scope) : undefined
    return mark?.isClean ? { mark, gameVersion: gameVersion as number } : undefined
  }

  /** The logouts that a store has acknowledged. Compare them only with a save that is read after this call. */
  storedLogouts(scope: string): StoredLogout[] {
    return this.unexpired(this.valuesAt(keyOf(scope))).flatMap((value) => {
      const [unnamed, , stage] = value.slice(5)
      const mark = stage === STORED ? parseSaveMark(unnamed + scope) : undefined
      return mark ? [{ ...numberIn(value), mark }] : []
    })
  }

  /** The latest number that each server has recorded. Compare them only with a save that is read after this call. */
  of(scope: string): SaveNumber[] {
    return this.recordedValues(scope).map(numberIn)
  }

  /** The line for a save without a number. One with a mark joins the line that has just begun from it elsewhere, as a twin. */
  firstLineFrom(origin: Origin): string {
    const joined = origin.checkpoint === undefined ? undefined : this.lineJustBegun(origin)
    return joined ?? freshLine(origin, this.of(origin.scope), this.parts.host.environment.clock.wallMs())
  }

  /** Whether a line has begun from the save of this checkpoint, which has no number, and a login is too late to be a twin in it. */
  hasLineFrom({ scope, text }: MarkFacts): boolean {
    return [false, true].some((isAccepted) => {
      const origin = { scope, checkpoint: text, isAccepted }
      return linesFrom(origin, this.of(scope)).length > 0 && this.lineJustBegun(origin) === undefined
    })
  }

  /** The sessions that other servers have just begun from a save without a stamp, and have not closed. */
  openFirstSessions(scope: string): EngineSession[] {
    const line = this.lineJustBegun({ scope, checkpoint: undefined })
    return this.recordedValues(scope)
      .filter((value) => value[1] === line && mayHaveMoved(value) && !String(value[5]).startsWith(CLOSED))
      .map((value) => ({ ...numberIn(value), checkpoint: checkpointIn(value, scope) }))
  }

  /** The sessions of engines that have this number or a later one of its line, apart from the session of this checkpoint. */
  rivalsOf({ scope, text }: MarkFacts, own: SaveNumber): EngineSession[] {
    return this.unexpired(this.valuesAt(keyOf(scope)))
      .filter(mayHaveMoved)
      .map((value) => ({ ...numberIn(value), checkpoint: checkpointIn(value, scope) }))
      .filter(
        ({ checkpoint, line, number }) => line === own.line && number >= own.number && checkpoint !== text,
      )
  }

  /** Whether another session has begun from the same save, and has stored one. An engine's store cannot keep two logins from doing so. */
  hasTwin(checkpoint: MarkFacts, own: SaveNumber): boolean {
    return this.rivalsOf(checkpoint, own).some(({ number }) => number === own.number)
  }

  /** Whether the stored save of an engine has a twin, or a handover has given its number to a session elsewhere. */
  isContested({ checkpoint, owner }: SaveMark, own: SaveNumber): boolean {
    const hasEndedIt = (value: ObjectValue) =>
      value[1] === own.line && value[2] === own.number && value[5] === ENDED + owner
    return (
      this.hasTwin(checkpoint, own) || this.unexpired(this.valuesAt(keyOf(checkpoint.scope))).some(hasEndedIt)
    )
  }

  /** Whether this replica has stored a save of the scope. A cell that it has only inherited does not count. */
  wasStoredHere(scope: string): boolean {
    return this.ownValueOf(scope) !== undefined
  }

  private lineJustBegun(origin: Origin): string | undefined {
    const { checkedClock, partition } = this.parts
    const own = namespaceOf(partition(SHARED_PARTITION)!.ownReplica.replica)
    const recorded = this.recordedValues(origin.scope).map((value) => ({
      ...numberIn(value),
      recordedMs: (value[3] as number) * MINUTE_MS,
      isOwn: value[4] === own,
    }))
    return lineJustBegun(origin, recorded, checkedClock.latestMs())
  }

  private replaceRole(scope: string, role: readonly (string | number)[]): void {
    const { host, partition } = this.parts
    const recorded = this.ownValueOf(scope)
    if (!recorded || !host.isWritable) return
    const shared = partition(SHARED_PARTITION)!
    const entry = shared.table.entry(shared.table.namespace(CellKind.saveNumber, ''), keyOf(scope))
    const [expiresAtMs, line, number, minute, replica] = recorded
    shared.own.setObject(entry, [expiresAtMs, line!, number!, minute!, replica!, ...role])
    host.groupOf(shared)
  }

  private recordedValues(scope: string): ObjectValue[] {
    const key = keyOf(scope)
    return this.unexpired([...this.valuesAt(key), ...this.valuesAt(formerKey(key))])
  }

  private ownValueOf(scope: string): ObjectValue | undefined {
    const own = namespaceOf(this.parts.partition(SHARED_PARTITION)!.ownReplica.replica)
    return this.valuesAt(keyOf(scope)).find((value) => value[4] === own)
  }

  private unexpired(values: readonly ObjectValue[]): ObjectValue[] {
    const oldest = (this.parts.checkedClock.earliestMs() - NUMBER_KEPT_MS) / MINUTE_MS
    return values.filter((value) => (value[3] as number) > oldest)
  }

  private valuesAt(key: string): ObjectValue[] {
    const { own, table } = this.parts.partition(SHARED_PARTITION)!
    const entry = table.findNamespace(CellKind.saveNumber, '')?.entries.get(key)
    if (entry === undefined) return []
    const stored = [...table.cellsOf(entry)].map((row) => table.objectValue(row))
    return [own.pendingObject(entry), ...stored].filter((value) => value !== undefined)
  }
}

function numberIn([, line, number]: ObjectValue): SaveNumber {
  return { line: line as string, number: number as number }
}

/** Whether the value names the session of an engine by its checkpoint. */
function mayHaveMoved(value: ObjectValue): boolean {
  return value.length === ENGINE_FIELDS && !String(value[5]).startsWith(ENDED)
}

function checkpointIn(value: ObjectValue, scope: string): string {
  const role = String(value[5])
  return (role.startsWith(CLOSED) ? role.slice(CLOSED.length) : role) + scope
}

/** The cell outlasts an erased player, so it must not name one. */
function keyOf(scope: string): string {
  return Buffer.from(contentHash(scope), 'hex').toString('base64url', 0, 9)
}

function formerKey(key: string): string {
  return `${key}.`
}
