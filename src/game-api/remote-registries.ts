import { OverloadedError } from '../base/model/errors.js'
import type { Scheduler, Timer } from '../base/ports/environment.js'
import { pause } from '../base/util/deadline.js'
import type { StrongOptions } from '../consensus/group/strong-keys.js'
import type { RegistryDelegate } from '../game-files/registries/registry-delegate.js'
import type { KeptRow, RegistryOptions } from '../game-files/registries/registry-options.js'
import {
  SyncAwareAnchorRegistry,
  SyncAwareContainerTransferRegistry,
  SyncAwareTransferRegistry,
} from '../game-files/registries/sync-aware-registry.js'
import type { MeshNode } from '../node/mesh-node.js'
import { Refusal } from './problem.js'

const MAX_REGISTRIES = 1_024
/** The most rows of one table. A registry with twice as many unread changes is closed. */
export const MAX_TABLE_ROWS = 262_144
/** A registry that its game has not asked about for so long is closed. */
const UNWANTED_MS = 60_000
/** The game's other calls wait behind a question about changes. */
const CATCH_UP_MS = 250
const PAGE_SIZE = 256

const CLASSES = {
  anchors: SyncAwareAnchorRegistry,
  transfers: SyncAwareTransferRegistry,
  containerTransfers: SyncAwareContainerTransferRegistry,
}

interface Row {
  readonly id: string
}

/** What the three classes have in common. They check the fields of a row. */
interface Registry {
  register(row: object, options: StrongOptions): Promise<object>
  unregister(id: string, options: StrongOptions): Promise<void>
  caughtUp(): Promise<void>
  close(): Promise<void>
}

export interface TableDescription {
  readonly kind: keyof typeof CLASSES
  /** The number of rows on all pages. */
  readonly total: number
  readonly adopt?: string
  readonly worlds?: string[]
  readonly discardUnknown?: boolean
}

/** With neither `entity` nor `kept`, the row has to go. */
export interface TableChange extends Row {
  readonly entity?: Row
  readonly kept?: KeptRow
}

interface TableCopy {
  readonly description: TableDescription
  readonly rows: Map<string, Row>
  /** The changes that the game has not acknowledged, and how many have preceded them. */
  readonly unread: TableChange[]
  read: number
  registry?: Registry
  expiry?: Timer
}

/**
 * Runs the library's registries for games in other processes. Each works on a copy of the game's table, and the game replays
 * the changes of that copy. Nothing is journalled: a game whose registry is gone sends its table again.
 */
export class RemoteRegistries {
  /** By the id that the game has chosen. */
  private readonly tables = new Map<string, TableCopy>()

  constructor(
    private readonly node: MeshNode,
    private readonly scheduler: Scheduler,
  ) {}

  /** Takes a page of rows, and starts the registry after the last. @throws as its constructor, NoQuorumError, OverloadedError */
  async open(id: string, description: TableDescription, rows: readonly Row[]): Promise<void> {
    if (!this.tables.has(id) && this.tables.size >= MAX_REGISTRIES)
      throw new OverloadedError(
        `${MAX_REGISTRIES} registries are open; close those that are no longer needed`,
      )
    const table: TableCopy = this.tables.get(id) ?? { description, rows: new Map(), unread: [], read: 0 }
    this.tables.set(id, table)
    this.renew(id, table)
    if (table.registry) return
    for (const row of rows) table.rows.set(row.id, row)
    if (table.rows.size < table.description.total) return
    try {
      // The table has no revision that would show it to be ahead of this server's copy.
      await this.node.anchors.list({ limit: 1, linearizable: true })
      await this.closeFormer(table)
      if (this.tables.get(id) === table) table.registry ??= this.start(id, table)
    } catch (error) {
      await this.close(id)
      throw error
    }
  }

  /** Drops the first `after` changes since the start, and returns a page of the others. @throws Refusal */
  async changes(id: string, after: number): Promise<{ changes: TableChange[]; isCaughtUp: boolean }> {
    const table = this.require(id)
    const answered = new AbortController()
    const isIdle = await Promise.race([
      table.registry!.caughtUp().then(
        () => true,
        () => this.close(id),
      ),
      pause(this.scheduler, CATCH_UP_MS, answered.signal),
    ]).finally(() => answered.abort())
    if (this.require(id) !== table || after < table.read || after > table.read + table.unread.length)
      throw unknown()
    table.unread.splice(0, after - table.read)
    table.read = after
    return {
      changes: table.unread.slice(0, PAGE_SIZE),
      isCaughtUp: isIdle === true && table.unread.length <= PAGE_SIZE,
    }
  }

  /** @throws Refusal */
  registry(id: string, kind: string): Registry {
    const { description, registry } = this.require(id)
    if (description.kind !== kind) throw unknown()
    return registry!
  }

  async close(id: string): Promise<void> {
    const table = this.tables.get(id)
    this.tables.delete(id)
    table?.expiry?.cancel()
    await table?.registry?.close()
  }

  stop(): void {
    for (const id of this.tables.keys()) void this.close(id)
  }

  /** The registry of a game that has crashed would go on offering rows that the table no longer has. */
  private async closeFormer(table: TableCopy): Promise<void> {
    if (table.description.adopt === undefined) return
    const nameOf = ({ description: { adopt, kind, worlds } }: TableCopy) =>
      JSON.stringify([kind, adopt, worlds?.toSorted()])
    for (const [id, other] of this.tables)
      if (other !== table && nameOf(other) === nameOf(table)) await this.close(id)
  }

  private start(id: string, { description, rows, unread }: TableCopy): Registry {
    const { adopt, discardUnknown = false, kind, worlds } = description
    const tell = (change: TableChange) => {
      if (unread.push(change) > 2 * MAX_TABLE_ROWS) void this.close(id)
    }
    const delegate: RegistryDelegate<Row> = {
      ids: () => rows.keys(),
      register(entity) {
        rows.set(entity.id, entity)
        tell({ id: entity.id, entity })
      },
      unregister(row) {
        rows.delete(row)
        tell({ id: row })
      },
    }
    const options: RegistryOptions<never> = {
      discardUnknown,
      onKept: (kept) => tell({ id: kept.id, kept }),
      ...(worlds && { worlds }),
      ...(adopt !== undefined && { adopt: { table: adopt, rows: () => [...rows.values()] as never[] } }),
    }
    return new CLASSES[kind](this.node, delegate, options)
  }

  private require(id: string): TableCopy {
    const table = this.tables.get(id)
    if (!table?.registry) throw unknown()
    this.renew(id, table)
    return table
  }

  private renew(id: string, table: TableCopy): void {
    table.expiry?.cancel()
    table.expiry = this.scheduler.after(UNWANTED_MS, () => void this.close(id))
  }
}

function unknown(): Refusal {
  return new Refusal('CURSOR_TOO_OLD', 'the node no longer has this registry; open it again under a new id')
}
