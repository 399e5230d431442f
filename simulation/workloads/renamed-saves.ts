import { TRAVELLERS_ITEM } from '../run/travellers.js'
import { beginRenames, finishRenames, RENAMED_WITHIN_MS } from './renames.js'
import { saves, takeOvers } from './saves.js'
import type { Workload } from './workload.js'

/** Players travel with sessions while their item gets another name. Their games go on using the former one. */
export const renamedSaves: Workload = {
  name: 'renamed-saves',
  finishMs: RENAMED_WITHIN_MS + (saves.finishMs ?? 0),
  begin(run) {
    run.renamed.set(TRAVELLERS_ITEM, `${TRAVELLERS_ITEM}_on`)
    run.cluster.kernel.random.fork('renamed-saves').pick([saves, takeOvers]).begin(run)
    beginRenames(run)
  },
  finish(run) {
    saves.finish?.(run)
    finishRenames(run)
  },
}
