import type { ReplicaId } from '../../base/model/identity.js'
import { silentLogger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { CellKind, type CounterCell } from '../../state/model/cell.js'
import { Pack } from '../../state/packed/pack.js'
import { PageCursor, Vocabulary } from '../../state/packed/packed-cells.js'
import { StorageNames } from '../../state/table/storage-names.js'
import { PackFile, type PackName } from './pack-file.js'
import { decodeIndex } from './pack-index.js'

const CELLS_A_TURN = 1_024

/**
 * Yields a replica's cells from a pack that no node has open, in the order of their numbers.
 * @throws JournalDamagedError, StorageDamagedError, DiskError
 */
export async function* readPackedCells(
  { disk, scheduler }: Pick<Environment, 'disk' | 'scheduler'>,
  directory: string,
  name: PackName,
  replica: ReplicaId,
): AsyncIterableIterator<CounterCell> {
  const vocabulary = new Vocabulary()
  const storages = new StorageNames()
  const nameOf = (ordinal: number) => storages.nameOf(ordinal)
  const file = await PackFile.open(name, { disk, directory, logger: silentLogger, nameOf })
  try {
    const index = await decodeIndex(file.indexFrames(), { vocabulary, storages })
    const writer = index.writers.findIndex((each) => each?.replica === replica)
    const pages = new Pack(index, file, vocabulary).pagesOf(writer)
    const cell = pages && new PageCursor(vocabulary, pages)
    for (let count = 1; cell?.next(); count++) {
      const { number, ordinal } = cell
      yield {
        kind: CellKind.counter,
        number,
        namespace: nameOf(ordinal),
        key: cell.key(),
        value: cell.value(),
      }
      if (count % CELLS_A_TURN === 0) await nextTurn(scheduler)
    }
  } finally {
    await file.close()
  }
}
