import type { ReplicaId } from '../../base/model/identity.js'
import { silentLogger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { CellKind, type CounterCell } from '../../state/model/cell.js'
import { Layers } from '../../state/packed/layers.js'
import { HIDDEN, MergedCursors, Vocabulary } from '../../state/packed/packed-cells.js'
import { StorageNames } from '../../state/table/storage-names.js'
import { openStack } from './open-stack.js'
import type { PackRecord } from './pack-records.js'

const CELLS_A_TURN = 1_024

/**
 * Yields a replica's cells from a stack that no node has open, in the order of their numbers.
 * @throws JournalDamagedError, StorageDamagedError, DiskError
 */
export async function* readPackedCells(
  { disk, scheduler }: Pick<Environment, 'disk' | 'scheduler'>,
  directory: string,
  { dropped, packs }: PackRecord,
  replica: ReplicaId,
): AsyncIterableIterator<CounterCell> {
  const vocabulary = new Vocabulary()
  const storages = new StorageNames()
  const options = { disk, directory, logger: silentLogger }
  const { files, stack } = await openStack(packs, { vocabulary, storages }, options)
  try {
    const writer = stack.writers.findIndex(
      (each, number) => each?.replica === replica && !dropped.includes(number),
    )
    const cells = new MergedCursors(new Layers(vocabulary, stack, [], () => 0).cursors(writer, 0))
    for (let count = 1, cell = cells.next(); cell; count++, cell = cells.next()) {
      if (count % CELLS_A_TURN === 0) await nextTurn(scheduler)
      const { number, ordinal } = cell
      if (ordinal === HIDDEN) continue
      yield {
        kind: CellKind.counter,
        number,
        namespace: storages.nameOf(ordinal),
        key: cell.key(),
        value: cell.value(),
      }
    }
  } finally {
    for (const file of files) await file.close()
  }
}
