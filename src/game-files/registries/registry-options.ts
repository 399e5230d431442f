import { InvalidArgumentError } from '../../base/model/errors.js'
import { checkWorldId } from '../../base/model/names.js'
import { requireKnownOptions } from '../../base/model/options.js'

const MAX_TABLE_NAME_LENGTH = 200

/** A table that had rows before the game wrapped it. */
export interface ExistingTable<Row> {
  /**
   * A permanent name of 1 to 200 characters. The mesh takes the rows of each name in once, so every server that has a table of
   * its own needs a name of its own, such as its server id.
   */
  readonly table: string
  /** Returns the table's present rows, as `register` takes them and with their ids. It may be called at any start, and again later. */
  rows(): Promise<Iterable<Row & { readonly id: string }>> | Iterable<Row & { readonly id: string }>
}

/**
 * A row that stays in the game's table although the mesh does not have it.
 * A refused row keeps its block, so an anchor that is registered there stays out of this table, with a warning.
 * Unregistering it leaves the mesh alone, and if the mesh's entity of that id then takes its place, a further
 * `unregister` needs `expectedVersion`. An unknown row can lose its position to an anchor of the mesh. The mesh
 * remembers its last 32,768 deletions, and the row of an earlier one is unknown. A first `adopt` would create it
 * again, unless the `createdBy` and `createdAtMs` of another row show this mesh.
 */
export interface KeptRow {
  /** The row's id. */
  readonly id: string
  /**
   * - 'refused': it could not be adopted. Every start tries again, for as long as the table has the row.
   * - 'unknown': the mesh has neither the row nor a record of its deletion.
   */
  readonly reason: 'refused' | 'unknown'
  /** Why it was refused, such as a ConflictError or an InvalidArgumentError. */
  readonly error?: Error
}

/** Options of the `SyncAware…Registry` classes. */
export interface RegistryOptions<Row> {
  /**
   * Takes the table's existing rows into the mesh under their own ids. Pass it at every start.
   * This needs a majority, and the table is left as it is until then. It also tells the registry where the rows stand,
   * so pass it if anchors move. The mesh sets `version`, `createdBy`, `createdAtMs`, `updatedBy` and `updatedAtMs`
   * itself, and a row that has values of its own there is adopted without them. One that has a `createdBy` and no
   * `version` stays as it is until its entity changes, so an update can still move that name into `metadata`.
   */
  readonly adopt?: ExistingTable<Row>
  /**
   * Follows only these worlds, and leaves the table's other rows alone. A transfer counts for the worlds of both its anchors, and a
   * shared storage for every world. Default: all worlds.
   * An entity that moves out is unregistered, and a world that is added later is adopted then. Forget the stored
   * revision when you add one whose rows the table has kept meanwhile.
   */
  readonly worlds?: readonly string[]
  /**
   * Unregisters the rows that would be reported as 'unknown', for a table that is only a cache of the mesh. Together with `worlds`, it
   * applies only to rows whose world `adopt.rows` shows. Default false.
   */
  readonly discardUnknown?: boolean
  /** Called once in each start for every row that is kept. Without it, the node's log or a process warning names those rows. */
  readonly onKept?: (row: KeptRow) => void
}

/** @throws InvalidArgumentError */
export function checkRegistryOptions(options: RegistryOptions<unknown>): void {
  requireKnownOptions('registry', options, { adopt: true, worlds: true, discardUnknown: true, onKept: true })
  const { adopt, discardUnknown = false, onKept, worlds = [] } = options
  if (!Array.isArray(worlds))
    throw new InvalidArgumentError("worlds: a list of world ids expected, such as ['overworld']")
  for (const world of worlds) checkWorldId(world)
  if (typeof discardUnknown !== 'boolean')
    throw new InvalidArgumentError('discardUnknown: true or false expected')
  if (onKept !== undefined && typeof onKept !== 'function')
    throw new InvalidArgumentError('onKept: a function expected')
  if (adopt === undefined) return
  if (typeof adopt?.rows !== 'function')
    throw new InvalidArgumentError(
      "adopt: { table, rows } expected, where rows is a function that returns the table's rows",
    )
  if (typeof adopt.table !== 'string' || adopt.table === '' || adopt.table.length > MAX_TABLE_NAME_LENGTH)
    throw new InvalidArgumentError(
      `adopt.table: a name of 1 to ${MAX_TABLE_NAME_LENGTH} characters expected, such as this server's id`,
    )
}
