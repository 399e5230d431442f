import type { Handlers } from '../handler.js'
import type { backupRoutes } from '../routes/backup.js'
import type { ServedNode } from '../served-node.js'

export function backupHandlers(served: ServedNode): Handlers<typeof backupRoutes> {
  const { meshHold } = served.access
  return {
    backup_place: async () => ({ ...served.placeOfSaves }),
    backup_reconcile: async (_input, send, signal) => {
      for await (const left of meshHold.reconcile()) {
        if (signal.aborted) return
        await send({ left })
      }
    },
    backup_hold: async ({ hold_ms: limitMs }) => ({ id: await meshHold.begin(limitMs) }),
    backup_release: async ({ id }) => {
      const { gaps, unheld } = await meshHold.release(id)
      return { gaps: [...gaps], unheld: unheld.map((writes) => ({ ...writes, names: [...writes.names] })) }
    },
  }
}
