import type { CellPiece, CellPosition } from '../../base/ports/backend.js'
import type { Partition } from '../../state/partition/partition.js'
import { isComplete } from '../../state/partition/replica-state.js'
import type { Authenticator } from './authenticator.js'
import type { Call } from './session-keeper.js'

/**
 * The approximate bytes of a partition that one check reads. Local writes wait meanwhile, so a larger partition
 * takes several checks.
 */
export const LOOK_BYTES = 8 * 1024 * 1024
const READ_BYTES = 1024 * 1024

/** A row of the backend that somebody has altered or deleted. */
export interface WrongRow {
  readonly partition: string
  readonly replica: string
  /** The writes that it holds, or held. */
  readonly from: number
  readonly to: number
  readonly what: 'altered' | 'missing'
}

/** Where a check resumes: at the rows of this replica that end above `end`. */
interface Cursor {
  readonly replica: string
  readonly end: number
}

const START: Cursor = { replica: '', end: 0 }

/** Names a piece for its tag. */
export function placeOf({ from, partition, replica, to }: Omit<CellPiece, 'bytes'>): string {
  return `cells ${JSON.stringify([partition, replica, from, to])}`
}

/**
 * Scrubs rows that no running server would read again, so that a new server does not find them altered or missing.
 * Each check resumes where the last one ended.
 */
export class RowCheck {
  /** Where the check of each partition goes on. A cursor is removed at the end of the rows, or with its partition. */
  private readonly cursors = new WeakMap<Partition, Cursor>()

  constructor(private readonly authenticator: Authenticator) {}

  /**
   * The first wrong row of each replica whose cells this server has, and so can put back.
   * @throws BackendCallError
   */
  async look(
    call: Call,
    partition: Partition,
    positions: readonly CellPosition[],
  ): Promise<readonly WrongRow[]> {
    const known = positions.filter(({ replica, to }) => {
      const state = partition.replica(replica as Parameters<Partition['replica']>[0])
      return state !== undefined && state.known >= to && isComplete(state)
    })
    const cursor = this.cursors.get(partition) ?? START
    const ahead = known
      .filter(({ replica }) => replica >= cursor.replica)
      .sort((left, right) => (left.replica < right.replica ? -1 : 1))
    const wrong: WrongRow[] = []
    let left = LOOK_BYTES
    for (const position of ahead) {
      const { replica, to } = position
      for (let end = replica === cursor.replica ? cursor.end : 0; end < to; ) {
        this.cursors.set(partition, { replica, end })
        if (left <= 0) return wrong
        const query = { partition: partition.name, replica, after: end, maxBytes: READ_BYTES }
        const pieces = await call(({ cells }) => cells.read(query))
        const found = this.firstWrong(pieces, end, to)
        if (found) {
          const row = { partition: partition.name, replica, ...found }
          if (await this.isStill(call, position, row)) wrong.push(row)
          break
        }
        for (const piece of pieces) {
          left -= piece.bytes.length
          end = Math.max(end, piece.to)
        }
      }
    }
    this.cursors.delete(partition)
    return wrong
  }

  /**
   * Finds the first gap or broken tag in `pieces`, which should continue from `after` towards the position `to`.
   */
  private firstWrong(
    pieces: readonly CellPiece[],
    after: number,
    to: number,
  ): Pick<WrongRow, 'from' | 'to' | 'what'> | undefined {
    if (pieces.length === 0) return { from: after, to, what: 'missing' }
    let end = after
    for (const piece of pieces) {
      if (piece.from > end) return { from: end, to: piece.from, what: 'missing' }
      if (!this.authenticator.verify(placeOf(piece), piece.bytes))
        return { from: piece.from, to: piece.to, what: 'altered' }
      end = Math.max(end, piece.to)
    }
    return undefined
  }

  /** Confirms a missing row. If the store has merely rolled back, the normal exchange offers the rows again. */
  private async isStill(call: Call, { replica, to }: CellPosition, row: WrongRow): Promise<boolean> {
    if (row.what !== 'missing') return true
    const positions = await call(({ cells }) => cells.positions(row.partition))
    return positions.some((position) => position.replica === replica && position.to >= to)
  }
}
