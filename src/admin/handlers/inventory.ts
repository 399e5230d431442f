import { NoQuorumError } from '../../base/model/errors.js'
import { labelOf } from '../../base/model/items/item-label.js'
import type { Lock } from '../../base/model/lock.js'
import { checkStorageId, checkWorldId } from '../../base/model/names.js'
import { whenAborted } from '../../base/util/abort.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { itemSettings } from '../../items/storage/amounts.js'
import { adminAccess } from '../../node/access/admin.js'
import { PartitionImport } from '../../node/imports.js'
import type { MeshNode } from '../../node/mesh-node.js'
import { listStorages, scanStorages, scanTransit } from '../../node/status/storage-scan.js'
import { presentKeys } from '../../node/status/storage-search.js'
import type { Handlers } from '../handler.js'
import type { inventoryRoutes } from '../routes/inventory.js'
import { definitionOf, openStorage } from './items.js'

/** About the size of a line of the export, and so the work of one turn of the event loop. */
const LINE_CHARACTERS = 16 * 1024
/** What visiting a storage costs, in characters of a line, so that empty and skipped ones also lead to a pause. */
const STORAGE_COST = 32
/** How long an import waits for another one of the same rows, which is enough for the largest file. */
const BINDING_WAIT_MS = 30 * 60_000

export function inventoryHandlers(node: MeshNode): Handlers<typeof inventoryRoutes> {
  const access = adminAccess(node)
  const { config, environment, storages } = access
  return {
    inventory_rules: async () => ({
      item_namespace: config.itemNamespace,
      item_scales: [...itemSettings(config.itemNamespace, config.itemScales).itemScales],
      worlds: [...node.worlds.list()],
    }),
    inventory: async (only, send, signal) => {
      access.requireLoaded()
      const onlyStorage = only.storage && checkStorageId(only.storage)
      const onlyWorld = only.world && openStorage(node, 'any', checkWorldId(only.world)).world
      access.requireWorldsLoaded(onlyWorld || undefined)
      const hosted = new Set<string | undefined>([undefined, ...node.worlds.list()])
      const isAsked = (storage: string, world: string | undefined) =>
        hosted.has(world) && (!onlyStorage || storage === onlyStorage) && (!onlyWorld || world === onlyWorld)
      let line = { world: null as string | null, rows: [] as [string, string, string][] }
      let cost = 0
      let isInTransit = false
      const endLine = async (world: string | undefined) => {
        if (line.rows.length > 0) await send({ ...line, ...(isInTransit && { in_transit: true }) })
        line = { world: world ?? null, rows: [] }
        cost = 0
        await nextTurn(environment.scheduler)
      }
      const addRow = (storage: string, item: string, quantity: number | bigint) => {
        const text = definitionOf(node, item) ?? item
        line.rows.push([storage, text, quantity.toString()])
        cost += storage.length + text.length
      }
      for (const { name, world } of onlyStorage ? listStorages(storages) : scanStorages(storages)) {
        cost += STORAGE_COST
        if (cost > LINE_CHARACTERS || line.world !== (world ?? null)) await endLine(world)
        if (signal.aborted) return
        if (!isAsked(name, world)) continue
        for (const { item, quantity } of openStorage(node, name, world).items()) {
          addRow(name, item, quantity)
          if (cost > LINE_CHARACTERS) await endLine(world)
        }
      }
      await endLine(undefined)
      // Items in transit go with the storage that they are heading for, so an import of the export loses none.
      isInTransit = true
      for (const { namespace, partition, target } of scanTransit(storages)) {
        if (!isAsked(target.storage, target.world)) continue
        await endLine(target.world)
        for (const [item, entry] of namespace.entries) {
          if (signal.aborted) return
          const quantity = partition.table.total(entry)
          if (quantity > 0) addRow(target.storage, item, quantity)
          if (cost > LINE_CHARACTERS) await endLine(target.world)
        }
      }
      await endLine(undefined)
    },
    import_binding: async ({ id, timeout_ms: timeoutMs }, send, signal) => {
      try {
        await access.catchUpWithStrongWrites({ timeoutMs, signal })
      } catch (error) {
        if (!(error instanceof NoQuorumError)) throw error
        return send({ state: 'no-group' })
      }
      const waiting = environment.scheduler.after(timeoutMs, () => void send({ state: 'waiting' }))
      const hold = async (lock: Lock) => {
        waiting.cancel()
        await send({ state: 'bound' })
        await Promise.race([whenAborted(signal), whenAborted(lock.signal)])
      }
      await node.locks
        .executeAtomic(`silo-mesh:import:${id}`, hold, { timeoutMs: BINDING_WAIT_MS, signal })
        .finally(() => waiting.cancel())
    },
    import_progress: async ({ id, world, batches, local, timeout_ms: timeoutMs }) => {
      const part = new PartitionImport(node, id, world)
      if (!local) await part.catchUp(timeoutMs)
      return {
        applied: Array.from({ length: batches }, (_, batch) => batch).filter((batch) => part.has(batch)),
      }
    },
    import_batch: async ({ id, world, batch, rows }) => {
      const writes = rows.map(([storage, item, amount]) => ({ storage, item, deposit: BigInt(amount) }))
      return {
        applied: await new PartitionImport(node, id, world).apply(batch, writes, `import:${id.slice(0, 12)}`),
      }
    },
    pack: async () => ({ finished: await access.packImport() }),
    present_keys: async ({ storage: id, world, items }) => {
      const storage = openStorage(node, id, world)
      return { keys: presentKeys(storages, { storage: storage.id, world: storage.world }, items) }
    },
    item_labels: async ({ items }) => {
      const labels: (string | null)[] = []
      for (const key of items) {
        const text = definitionOf(node, key)
        labels.push(text && labelOf(text))
        await nextTurn(environment.scheduler)
      }
      return { labels }
    },
    flush: async () => {
      // The flush of a server that refuses writes may fail or never end, and must not prevent its backup.
      if (access.isWritable()) await node.flush()
      return { flushed: true }
    },
  }
}
