import {
  expectArray,
  expectBoolean,
  expectBytesOf,
  expectString,
  expectTuple,
  expectUint,
} from '../../base/codec/expect.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import { intern } from '../../base/util/intern.js'
import { CANDIDACIES, type Candidacy } from '../../consensus/group/core/nomination.js'
import { CellKind, type ObjectValue } from '../../state/model/cell.js'
import { isUpTo } from '../../state/model/fold.js'
import { MAX_REPLICA_LENGTH } from '../../state/model/limits.js'
import type { CellRow, EntryRow } from '../../state/model/rows.js'
import type { Partition, ReplicaState } from '../../state/partition/partition.js'
import { ADMISSIONS, type Admission } from '../gossip/core/quorum.js'
import { HUB_WISHES, type HubWish } from '../overlay/core/ranking.js'

/** A server's description of itself, stored in its member cell in the shared partition. */
export interface MemberRecord {
  readonly replica: ReplicaId
  /** `ws://host:port`, or '' when it only dials. */
  readonly address: string
  readonly worlds: readonly string[]
  /** The release that the server ran when it wrote this record. */
  readonly version: string
  /** The 32-byte key that identifies the server. */
  readonly publicKey: Uint8Array
  /** It keeps nothing on disk, so its key and replica are new at every start. */
  readonly memoryOnly: boolean
  /** The server has left the mesh cleanly and is not counted in any quorum. */
  readonly departed: boolean
  /** Wall time of its start. */
  readonly startedMs: number
  /** The highest protocol version that it offers. A stored cell of 0.1.0 lacks this and the following fields. */
  readonly protocolVersion?: number
  /** Whether it wants to be a hub. Undefined if it cannot take part in tiers. */
  readonly hub?: HubWish | undefined
  /** How many rotations of the mesh secret it holds. */
  readonly secretGeneration?: number
  /** A summary of the options that must be equal on all servers, unless all have their default. */
  readonly settings?: string | undefined
  /** Undefined unless the server is a keeper. */
  readonly keeper?: KeeperState | undefined
  /** Its options have lowered its role to 'member'. */
  readonly declinesVote?: boolean
  /** The default is 'admitted'. */
  readonly admission?: Admission
  /** The start of its replica in which it began to hand over. */
  readonly handsOverInStart?: number
  /** It is occasional, so nobody plays there while its standing report stands. */
  readonly usesStandingReports?: boolean
  /** It is not occasional, and has yet to withdraw the standing report that its last stop may have left. */
  readonly mayHaveReport?: boolean
  /** Its options leave it to the mesh whether it keeps rights, so it is no named keeper. */
  readonly isUnplanned?: boolean
  /** Undefined if the server takes no part in the choice of a founder. */
  readonly candidacy?: Candidacy | undefined
  /** The replica that it accepts as the founder of the Raft group. */
  readonly nominee?: ReplicaId | undefined
  /** The silence after which a disposable server has asked to be retired. */
  readonly retireAfterMs?: number | undefined
}

const KEEPER_STATES = ['keeping', 'handing-over'] as const
/** A keeper that is handing over its rights must be given no further ones. */
export type KeeperState = (typeof KEEPER_STATES)[number]

/** Fills the place of `settings` when further fields follow, because readers accept only text there. */
const DEFAULT_SETTINGS = '{}'

const MAX_ADDRESS_LENGTH = 512
const MAX_VERSION_LENGTH = 64
const MAX_SETTINGS_LENGTH = 4096
const MAX_WORLDS = 1024
const PUBLIC_KEY_BYTES = 32

export function memberToValue(record: MemberRecord): ObjectValue {
  const { replica, address, worlds, version, publicKey, memoryOnly, departed, startedMs } = record
  const { declinesVote = false, hub, keeper, protocolVersion, secretGeneration = 0, settings } = record
  const later: WireValue[] =
    protocolVersion === undefined ? [] : [protocolVersion, hub ?? null, secretGeneration]
  const { admission = 'admitted', handsOverInStart, retireAfterMs } = record
  const handingOver = keeper && handsOverInStart !== undefined ? [handsOverInStart] : []
  const absence = retireAfterMs === undefined ? [] : [retireAfterMs]
  const traits = traitsToValue(record)
  const last = traits || absence.length > 0 ? [handingOver[0] ?? 0, traits, ...absence] : handingOver
  const passing = admission !== 'admitted' || last.length > 0 ? [admission, ...last] : []
  if (keeper || declinesVote || passing.length > 0)
    later.push(settings ?? DEFAULT_SETTINGS, keeper ?? null, declinesVote, ...passing)
  else if (settings !== undefined) later.push(settings)
  return [0, replica, address, [...worlds], version, publicKey, memoryOnly, departed, startedMs, ...later]
}

/**
 * Version 1.0.0 takes any field after this one for the mark of a disposable server, and any value of this one but true for false.
 * Later fields therefore stand in a list in its place.
 */
function traitsToValue(record: MemberRecord): WireValue {
  const { candidacy, isUnplanned = false, mayHaveReport, nominee, usesStandingReports = false } = record
  if (usesStandingReports) return true
  // The cell of a departed server stays for long, and nothing asks for its traits.
  if (record.departed && !mayHaveReport) return false
  if (candidacy === undefined && !isUnplanned && !mayHaveReport) return false
  return [isUnplanned, candidacy ?? null, nominee ?? null, ...(mayHaveReport ? [true] : [])]
}

/** @throws FrameError */
function traitsFromValue(value: WireValue | undefined): Partial<MemberRecord> {
  if (!Array.isArray(value)) return value === true ? { usesStandingReports: true } : {}
  const [isUnplanned, candidacy, nominee, mayHaveReport] = expectTuple(value, 3, 'member.traits')
  return {
    isUnplanned: expectBoolean(isUnplanned, 'member.is_unplanned'),
    candidacy: CANDIDACIES.find((known) => known === candidacy),
    ...(nominee !== null && { nominee: intern(expectString(nominee, MAX_REPLICA_LENGTH, 'member.nominee')) }),
    ...(mayHaveReport === true && { mayHaveReport }),
  }
}

/** @throws FrameError */
export function memberFromValue(value: readonly WireValue[]): MemberRecord {
  return {
    replica: intern(expectString(value[1], 128, 'member.replica')),
    address: intern(expectString(value[2], MAX_ADDRESS_LENGTH, 'member.address')),
    worlds: expectArray(value[3], MAX_WORLDS, 'member.worlds').map((world) =>
      expectString(world, 128, 'member.world'),
    ),
    version: intern(expectString(value[4], MAX_VERSION_LENGTH, 'member.version')),
    publicKey: expectBytesOf(value[5], PUBLIC_KEY_BYTES, 'member.public_key'),
    memoryOnly: expectBoolean(value[6], 'member.memory_only'),
    departed: expectBoolean(value[7], 'member.departed'),
    startedMs: expectUint(value[8], 'member.started_ms'),
    ...(value.length > 11 && {
      protocolVersion: expectUint(value[9], 'member.protocol_version'),
      hub: HUB_WISHES.find((wish) => wish === value[10]),
      secretGeneration: expectUint(value[11], 'member.secret_generation'),
    }),
    ...(value.length > 12 && {
      settings: intern(expectString(value[12], MAX_SETTINGS_LENGTH, 'member.settings')),
    }),
    ...(value.length > 14 && {
      keeper: KEEPER_STATES.find((state) => state === value[13]),
      declinesVote: expectBoolean(value[14], 'member.declines_vote'),
    }),
    ...(value.length > 15 && { admission: ADMISSIONS.find((known) => known === value[15]) ?? 'admitted' }),
    ...(value.length > 16 && { handsOverInStart: expectUint(value[16], 'member.hands_over_in_start') }),
    ...traitsFromValue(value[17]),
    ...(value.length > 18 && { retireAfterMs: expectUint(value[18], 'member.retire_after_ms') }),
  }
}

/**
 * The servers of the mesh, as their member cells describe them. Each incarnation of a server writes its own cell,
 * and the latest incarnation wins. If a record cannot be read (a newer version, or a defect), the previous one stays
 * in effect.
 */
export class MemberDirectory {
  /** One record for each name that has joined, until its server is retired. */
  private readonly records = new Map<string, MemberRecord>()
  /**
   * The `records` that have not departed, kept apart so that frequent queries do not slow down as departed names
   * accumulate.
   */
  private readonly present = new Map<string, MemberRecord>()
  /** The keepers among `present`, which are removed with them. */
  private readonly presentKeepers = new Map<string, MemberRecord>()

  constructor(
    readonly shared: Partition,
    private readonly logger: Logger,
  ) {
    for (const entry of shared.table.findNamespace(CellKind.member, '')?.entries.values() ?? [])
      this.read(entry)
  }

  all(): ReadonlyMap<string, MemberRecord> {
    return this.records
  }

  /** Servers that have announced themselves, and have not departed. */
  members(): ReadonlyMap<string, MemberRecord> {
    return this.present
  }

  keepers(): ReadonlyMap<string, MemberRecord> {
    return this.presentKeepers
  }

  /** Whether the options of another member make it a keeper, running or not. */
  hasNamedKeeperBesides(self: string): boolean {
    for (const [server, { isUnplanned }] of this.presentKeepers)
      if (server !== self && !isUnplanned) return true
    return false
  }

  /** Whether the server has announced itself and has not departed. */
  isMember(server: string): boolean {
    return this.present.has(server)
  }

  get(server: string): MemberRecord | undefined {
    return this.records.get(server)
  }

  /** Records this server's own description at once. Its cell follows with the next flush. */
  announced(server: string, record: MemberRecord): void {
    this.set(server, record)
  }

  /**
   * Handles a change to the member cell of `writer`, or to any cell of the entry if `writer` is undefined. With a
   * writer only that cell is read, however many incarnations have left one.
   */
  changed(entry: EntryRow, writer: ReplicaState | undefined): void {
    if (writer === undefined) {
      this.forget(this.shared.table.keyOf(entry))
      this.read(entry)
      return
    }
    const cell = this.shared.table.findCell(entry, writer.index)
    if (cell >= 0) this.take(entry, cell)
  }

  private read(entry: EntryRow): void {
    const { own, ownReplica, table } = this.shared
    for (const cell of table.cellsOf(entry)) this.take(entry, cell)
    const pending = own.pendingObject(entry)
    if (pending && serverOfReplica(ownReplica.replica) === table.keyOf(entry))
      this.add(table.keyOf(entry), pending)
  }

  /** A replica may speak for its own server only. */
  private take(entry: EntryRow, cell: CellRow): void {
    const { table } = this.shared
    const server = table.keyOf(entry)
    const writer = this.shared.replicaAt(table.replicaOf(cell))
    if (serverOfReplica(writer) === server) this.add(server, table.objectValue(cell))
  }

  private add(server: string, value: ObjectValue): void {
    const record = this.parse(server, value)
    const other = this.records.get(server)
    if (!record || (other && incarnationOfReplica(other.replica) > incarnationOfReplica(record.replica)))
      return
    this.set(intern(server), record)
  }

  private parse(server: string, value: ObjectValue): MemberRecord | undefined {
    try {
      return memberFromValue(value)
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.logger.warn({ serverId: server, error }, 'a member cell cannot be read')
      return undefined
    }
  }

  /** The worlds in the cells of `last` and of its server's earlier replicas, also once a later server has the name. */
  worldsUpTo(last: ReplicaId): string[] {
    const { table } = this.shared
    const entry = table.findNamespace(CellKind.member, '')?.entries.get(serverOfReplica(last))
    return (entry === undefined ? [] : [...table.cellsOf(entry)]).flatMap((cell) => {
      if (!isUpTo(this.shared.replicaAt(table.replicaOf(cell)), last)) return []
      return this.parse(serverOfReplica(last), table.objectValue(cell))?.worlds ?? []
    })
  }

  /** The record of the latest replica of this server apart from its present one. */
  predecessor(): MemberRecord | undefined {
    const { folds, ownReplica } = this.shared
    const latest = this.incarnationsOf(serverOfReplica(ownReplica.replica)).findLast(
      ({ replica }) => replica !== ownReplica.replica,
    )
    return latest && { ...latest, departed: latest.departed || folds.gone.has(latest.replica) }
  }

  /** The records in all cells of a server, the latest last. */
  incarnationsOf(server: string): MemberRecord[] {
    const { table } = this.shared
    const entry = table.findNamespace(CellKind.member, '')?.entries.get(server)
    return (entry === undefined ? [] : [...table.cellsOf(entry)])
      .flatMap((cell) => this.parse(server, table.objectValue(cell)) ?? [])
      .sort((one, other) => (isUpTo(one.replica, other.replica) ? -1 : 1))
  }

  /** Marks newly retired servers as departed. A start drops the cells of retired ones before anybody listens for changes. */
  refresh(): void {
    const { shared } = this
    for (const [server, record] of this.records) {
      if (shared.folds.gone.isRetired(record.replica) && !shared.replica(record.replica)) this.forget(server)
      else this.set(server, record)
    }
  }

  private forget(server: string): void {
    for (const records of [this.records, this.present, this.presentKeepers]) records.delete(server)
  }

  private set(server: string, said: MemberRecord): void {
    const record =
      !said.departed && this.shared.folds.gone.has(said.replica) ? { ...said, departed: true } : said
    this.records.set(server, record)
    if (record.departed) this.present.delete(server)
    else this.present.set(server, record)
    if (record.departed || !record.keeper) this.presentKeepers.delete(server)
    else this.presentKeepers.set(server, record)
  }
}
