import type { Kysely } from 'kysely'
import type { CellPiece, CellPosition, CellQuery, CellStore } from '../../base/ports/backend.js'
import { takePieces } from './core/take-pieces.js'
import { bufferOf, inParts, lastWithin } from './rows.js'
import { inTransaction, type SqlEngine } from './sql-engine.js'
import type { SqlTables } from './sql-tables.js'

/** Pieces of one replica. */
interface Group {
  readonly area: string
  readonly replica: string
  readonly pieces: CellPiece[]
}

/**
 * The cells of one cluster. A writer locks the position of a replica until it has committed the pieces that follow. So positions
 * become visible in their order, whatever the order in which transactions began.
 */
export class SqlCells implements CellStore {
  constructor(
    private readonly engine: SqlEngine,
    private readonly cluster: string,
  ) {}

  async positions(partition: string): Promise<CellPosition[]> {
    const rows = await this.engine.db
      .selectFrom('positions')
      .select(['replica', 'ends', 'pieces'])
      .where('cluster', '=', this.cluster)
      .where('area', '=', partition)
      .execute()
    return rows.map(({ replica, ends, pieces }) => ({ replica, to: Number(ends), pieces }))
  }

  async read({ partition, replica, after, maxBytes }: CellQuery): Promise<CellPiece[]> {
    const { db } = this.engine
    const following = db
      .selectFrom('pieces')
      .where('cluster', '=', this.cluster)
      .where('area', '=', partition)
      .where('replica', '=', replica)
      .where('ends', '>', after)
      .orderBy('ends')
    // One statement sees one state. Two would show a gap when a piece is replaced between them.
    const rows = await following
      .select(['begins', 'ends', this.engine.bytes.as('bytes')])
      .where('ends', '<=', lastWithin(db, following.select(['ends as position', 'size']), maxBytes))
      .execute()
    return rows.map(({ begins, ends, bytes }) => {
      return { partition, replica, from: Number(begins), to: Number(ends), bytes }
    })
  }

  async offer(pieces: readonly CellPiece[]): Promise<boolean> {
    const groups = groupsOf(pieces)
    const areTaken = await inTransaction(this.engine, async (db, isRepeated) => {
      const known = await this.lock(db, groups)
      let isWhole = true
      for (const group of groups)
        if (!(await this.take(db, group, known.get(keyOf(group)), isRepeated))) isWhole = false
      return isWhole
    })
    await this.engine.wake()
    return areTaken
  }

  async forget(partition: string, replica: string): Promise<void> {
    await inTransaction(this.engine, async (db) => {
      for (const table of ['positions', 'pieces'] as const)
        await db
          .deleteFrom(table)
          .where('cluster', '=', this.cluster)
          .where('area', '=', partition)
          .where('replica', '=', replica)
          .execute()
    })
  }

  private async lock(db: Kysely<SqlTables>, groups: readonly Group[]): Promise<ReadonlyMap<string, number>> {
    const rows = await db
      .selectFrom('positions')
      .select(['area', 'replica', 'ends'])
      .where('cluster', '=', this.cluster)
      .where(({ and, or }) => or(groups.map(({ area, replica }) => and({ area, replica }))))
      .orderBy('area')
      .orderBy('replica')
      .$if(this.engine.locksRows, (query) => query.forUpdate())
      .execute()
    return new Map(rows.map((row) => [keyOf(row), Number(row.ends)]))
  }

  /** Returns false when a piece left a gap. */
  private async take(
    db: Kysely<SqlTables>,
    { area, replica, pieces }: Group,
    known: number | undefined,
    isRepeated: boolean,
  ): Promise<boolean> {
    const { cluster } = this
    const own = { cluster, area, replica }
    const first = Math.min(...pieces.map(({ from }) => from))
    const stored =
      known === undefined || known <= first
        ? []
        : await db
            .selectFrom('pieces')
            .select(['begins', 'ends'])
            .where(({ and }) => and(own))
            .where('ends', '>=', first)
            .execute()
    const spans = stored.map(({ begins, ends }) => ({ from: Number(begins), to: Number(ends) }))
    const { added, isWhole, position, removed } = takePieces(known ?? 0, spans, pieces)
    if (added.length === 0) return isWhole
    if (removed.length > 0)
      await db
        .deleteFrom('pieces')
        .where(({ and }) => and(own))
        .where('ends', 'in', removed)
        .execute()
    // Write the position first, so that two servers that create a replica concurrently conflict here.
    if (known === undefined)
      await db
        .insertInto('positions')
        .values({ ...own, ends: position, pieces: added.length })
        .execute()
    else
      await db
        .updateTable('positions')
        .set(({ eb }) => ({ ends: position, pieces: eb('pieces', '+', added.length - removed.length) }))
        .where(({ and }) => and(own))
        .execute()
    // Pieces beyond the position, left after a manual edit of the position, would conflict with the insert.
    if (isRepeated)
      await db
        .deleteFrom('pieces')
        .where(({ and }) => and(own))
        .where('ends', '>', known ?? 0)
        .execute()
    for (const part of inParts(added)) {
      const rows = part.map(({ from, to, bytes }) => {
        return { ...own, ends: to, begins: from, size: bytes.length, bytes: bufferOf(bytes) }
      })
      await db.insertInto('pieces').values(rows).execute()
    }
    return isWhole
  }
}

function groupsOf(pieces: readonly CellPiece[]): Group[] {
  const groups = new Map<string, Group>()
  for (const piece of pieces) {
    const { partition: area, replica } = piece
    const key = keyOf({ area, replica })
    const group = groups.get(key) ?? { area, replica, pieces: [] }
    group.pieces.push(piece)
    groups.set(key, group)
  }
  // Lock in the same order in every transaction, to avoid deadlocks.
  return [...groups].sort(([left], [right]) => (left < right ? -1 : 1)).map(([, group]) => group)
}

/** No name has a line break. */
function keyOf({ area, replica }: { readonly area: string; readonly replica: string }): string {
  return `${area}\n${replica}`
}
