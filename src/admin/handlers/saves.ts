import type { Saves } from '../../saves/saves.js'
import type { Handlers } from '../handler.js'
import type { saveRoutes } from '../routes/saves.js'

const scopeOf = (kind: 'player' | 'world', id: string) => (kind === 'player' ? { player: id } : { world: id })

export function saveHandlers(saves: Saves): Handlers<typeof saveRoutes> {
  return {
    save_accept: async ({ id, kind, timeout_ms: timeoutMs }) => {
      await saves.acceptances.accept(scopeOf(kind, id), { timeoutMs })
      return { accepted: true }
    },
    saves_accept_server: async ({ server_id: serverId, timeout_ms: timeoutMs }) => {
      await saves.acceptances.acceptAllOf(serverId, { timeoutMs })
      return { accepted: true }
    },
    saves_accept_restored: async ({ timeout_ms: timeoutMs }) => {
      await saves.acceptances.acceptBeforeRestore({ timeoutMs })
      return { accepted: true }
    },
    saves_accept_store: async ({ timeout_ms: timeoutMs }) => {
      await saves.acceptances.acceptRestoredStore({ timeoutMs })
      return { accepted: true }
    },
    save_stores: async ({ timeout_ms: timeoutMs }) => {
      const isCurrent = await saves.stores.catchUp({ timeoutMs })
      return {
        stores: saves.stores
          .list()
          .map(({ identity, ...store }) => ({ ...store, ...(identity && { identity }) })),
        restored: saves.stores.restored,
        older_servers: [],
        is_current: isCurrent,
      }
    },
    save_store_forget: async ({ id, timeout_ms: timeoutMs }) => {
      await saves.stores.forget(id, { timeoutMs })
      return { id }
    },
    save_store_use: async ({ holds, id, timeout_ms: timeoutMs }) => {
      if (holds) return { id, is_sealed: await saves.admission.choose(holds, id, { timeoutMs }) }
      await saves.stores.reinstate(id, { timeoutMs })
      return { id }
    },
    save_store_allow_former: async ({ id, timeout_ms: timeoutMs }) => {
      await saves.stores.allowFormer(id, { timeoutMs })
      return { id }
    },
    save_stores_probe: async () => ({
      writes: await saves.admission.liveWrites.probe(
        saves.stores.list().flatMap(({ identity }) => identity ?? []),
      ),
    }),
    save_stores_confirm: async ({ writes }) => ({ writes: await saves.admission.liveWrites.confirm(writes) }),
    save_settle: async ({ id, kind }) => ({ moves: await saves.settle(scopeOf(kind, id)) }),
  }
}
