import { SiloMeshError } from '../../base/model/errors.js'
import { DiskWatch } from '../../durable/health/disk-watch.js'
import type { NodeCore } from '../node-core.js'

/** It is shorter than a slow write, and long enough for a peer on another continent. */
const SYNC_TIMEOUT_MS = 750

/** Creates the judgement of this server's disk. It reaches the other parts of the node only once it has started. */
export function createDiskWatch(core: NodeCore): DiskWatch {
  const { config, durableState, environment } = core
  let turn = 0
  return new DiskWatch({
    ...config,
    environment,
    journal: () => durableState.watchedJournal,
    journalError: () => durableState.journalError,
    async touchJournal() {
      try {
        await durableState.proveDisk()
      } catch (error) {
        // The journal has closed meanwhile, or reports its own fault.
        if (!(error instanceof SiloMeshError)) throw error
      }
    },
    async peerSyncs() {
      const { auditor, view } = core
      const heard = view.otherServers().filter((server) => view.isHeard(server))
      // Game servers often share a host, and a keeper is the most likely to have another disk.
      const asked = new Set([view.heardKeepers(), heard].flatMap((some) => some[turn % some.length] ?? []))
      turn += 1
      const ask = (server: string) =>
        auditor.reportRequests.ask(server, { type: 'sync' }, { timeoutMs: SYNC_TIMEOUT_MS })
      return new Promise((resolve) => {
        const answers = [...asked].map((server) => ask(server).then((reply) => reply && resolve(true)))
        void Promise.allSettled(answers).then(() => resolve(false))
      })
    },
  })
}
