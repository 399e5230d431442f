import { labelOf } from '../../base/model/items/item-label.js'
import { isSimilar } from '../../base/util/similar.js'
import { inSlices } from '../../base/util/slices.js'
import { adminAccess } from '../../node/access/admin.js'
import type { MeshNode } from '../../node/mesh-node.js'
import { listStorages } from '../../node/status/storage-scan.js'
import { type Place, pageOfStorages, rightsByServer } from '../../node/status/storage-search.js'
import type { Handlers } from '../handler.js'
import { type browseRoutes, MAX_BROWSED } from '../routes/browse.js'
import { toWire } from '../wire.js'
import { hostsByWorld } from '../world-hosts.js'
import { anchorPageHandlers } from './anchor-pages.js'
import { definitionOf, openStorage } from './items.js'

const SUGGESTIONS = 3

export function browseHandlers(node: MeshNode): Handlers<typeof browseRoutes> {
  const { environment, storages } = adminAccess(node)
  return {
    storages_page: async (query) => {
      adminAccess(node).requireWorldsLoaded()
      return toWire({ ...(await pageOfStorages(storages, query)), elsewhere: worldsElsewhere(node) })
    },
    storage_lookup: async ({ storage: typed, world }) => {
      adminAccess(node).requireLoaded()
      const wanted = openStorage(node, typed, world)
      if (wanted.world !== undefined) adminAccess(node).requireWorldsLoaded(wanted.world)
      const similar: Place[] = []
      let known = false
      await inSlices(environment, listStorages(storages), ({ name, world }) => {
        if (name === wanted.id && world === wanted.world) known = true
        else if (name === wanted.id) similar.unshift({ storage: name, world })
        else if (similar.length < SUGGESTIONS && isSimilar(typed, name))
          similar.push({ storage: name, world })
      })
      return toWire({ known, similar: known ? [] : similar.slice(0, SUGGESTIONS) })
    },
    storage_rights: async ({ storage: id, world, ...query }) => {
      const storage = openStorage(node, id, world)
      const { entries, next, total } = await storage.list(query)
      const place = { storage: storage.id, world: storage.world }
      const items = entries.map(({ item, quantity }) => ({
        item,
        quantity,
        rights: rightsByServer(storages, place, item),
      }))
      return toWire({ items, total, next })
    },
    item_label: async ({ item }) => {
      const text = definitionOf(node, item)
      return { label: text && labelOf(text) }
    },
    attention: async () =>
      toWire({
        conflicts: newest(node.withdrawals.conflicts()),
        compensations: newest(node.withdrawals.compensations()),
        duplicates: newest(node.duplicates.list()),
      }),
    ...anchorPageHandlers(node),
  }
}

function worldsElsewhere(node: MeshNode) {
  const hosted = new Set(node.worlds.list())
  const others = [...hostsByWorld(node)].filter(([world]) => !hosted.has(world))
  const entries = others
    .slice(0, MAX_BROWSED)
    .map(([world, hosts]) => ({ world, hosts: hosts.map(({ serverId }) => serverId) }))
  return { total: others.length, entries }
}

function newest<Entry>(all: readonly Entry[]) {
  return { total: all.length, entries: all.slice(-MAX_BROWSED) }
}
