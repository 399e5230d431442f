import { NotLoadedError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import { WatchStream } from '../../consensus/registry/watch-stream.js'
import type { ItemFilter } from '../../items/storage/item-filter.js'
import type { Storage } from '../../items/storage/storage.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { NodeEvents } from '../../node/node-events.js'
import { readFilter } from '../filter-texts.js'
import type { Send, StreamHandler } from '../handler.js'
import type { reportRoutes } from '../routes/reports.js'
import type { Given } from '../routes.js'
import { toWire } from '../wire.js'

/** A storage made after the watch began is noticed within this time. */
export const STORAGE_SCAN_MS = 250

type Watched = Given<'watch'>

/**
 * What happens on a node from now on: quantities, events, links. Quantities are latest values (a slow reader
 * skips steps); the rest is a bounded queue whose overflow ends the watch with OverloadedError.
 */
export function watch(node: MeshNode, scheduler: Scheduler): StreamHandler<typeof reportRoutes.watch> {
  return async ({ storage, ...texts }, send, signal) => {
    const filter = readFilter(texts)
    // When one part ends, all end.
    const ended = new AbortController()
    const any = AbortSignal.any([signal, ended.signal])
    const parts = [watchStorages(node, scheduler, { storage, filter }, send, any)]
    // A watch that names a storage or filters items shows no other events.
    if (storage === undefined && Object.keys(filter).length === 0) parts.push(watchEvents(node, send, any))
    try {
      // Everything is subscribed at this point, so no later change is missed.
      await send({ type: 'watching', server_id: node.identity.serverId })
      await Promise.race(parts)
    } finally {
      ended.abort()
      await Promise.allSettled(parts)
    }
  }
}

async function watchStorages(
  node: MeshNode,
  scheduler: Scheduler,
  only: { readonly storage: string | undefined; readonly filter: ItemFilter },
  send: Send<Watched>,
  signal: AbortSignal,
): Promise<void> {
  const watched = new Map<Storage, Promise<void>>()
  let failure: { readonly error: unknown } | undefined
  const look = async (isFirst: boolean) => {
    for (const { id, world } of isFirst ? node.storageIds() : idsOnceLoaded(node)) {
      if (only.storage !== undefined && id !== only.storage) continue
      const storage = node.storage(id, world === undefined ? {} : { world })
      if (watched.has(storage)) continue
      const changes = storage.changes({ ...only.filter, signal })
      const followed = follow(storage, changes, send).catch((error: unknown) => {
        failure ??= { error }
      })
      watched.set(storage, followed)
      // Send the current quantities, because changes made before the storage was noticed were not seen.
      if (!isFirst)
        for (const { item, quantity } of storage.items(only.filter))
          await send(describeChange(storage, item, quantity))
    }
  }
  await look(true)
  while (!signal.aborted) {
    await pause(scheduler, STORAGE_SCAN_MS, signal)
    if (failure) throw failure.error
    if (!signal.aborted) await look(false)
  }
  await Promise.all(watched.values())
}

async function follow(
  storage: Storage,
  changes: ReturnType<Storage['changes']>,
  send: Send<Watched>,
): Promise<void> {
  for await (const { item, quantity } of changes) await send(describeChange(storage, item, quantity))
}

function describeChange({ id, world }: Storage, item: string, quantity: bigint): Watched {
  return { type: 'change', storage: id, world: world ?? null, item, quantity: quantity.toString() }
}

/** Node events that a watch shows, and how. 'event' has serverJoin and serverLeave in it as well. */
const SHOWN: { readonly [Name in keyof NodeEvents]?: (...args: NodeEvents[Name]) => Watched } = {
  event: ({ type: eventType, payload, vectorClock: _, ...event }) => ({
    type: 'event',
    ...toWire({ eventType, ...event }),
    payload_base64: Buffer.from(payload).toString('base64'),
  }),
  linkUp: (link) => ({ type: 'link_up', ...toWire(link) }),
  linkDown: (link) => ({ type: 'link_down', ...toWire(link) }),
  linkRefused: (link) => ({ type: 'link_refused', ...toWire(link) }),
  incarnation: (change) => ({ type: 'incarnation', ...toWire(change) }),
  journal: ({ status, error }) => ({ type: 'journal', status, error: error?.message ?? null }),
  mismatch: (found) => ({ type: 'mismatch', ...toWire(found) }),
}

async function watchEvents(node: MeshNode, send: Send<Watched>, signal: AbortSignal): Promise<void> {
  const stream = new WatchStream<Watched>(() => undefined, signal)
  const listeners = (Object.keys(SHOWN) as (keyof NodeEvents)[]).map((name) => {
    const describe = SHOWN[name] as (...args: unknown[]) => Watched
    const listener = (...args: unknown[]) => stream.push(describe(...args))
    return { name, listener }
  })
  const end = () => stream.end()
  for (const { name, listener } of listeners) node.on(name, listener)
  node.on('stopped', end)
  try {
    for await (const item of stream) await send(item)
  } finally {
    for (const { name, listener } of listeners) node.off(name, listener)
    node.off('stopped', end)
  }
}

/** A world that is being added does not end the watch. A later look finds the new storages. */
function idsOnceLoaded(node: MeshNode): ReturnType<MeshNode['storageIds']> {
  try {
    return node.storageIds()
  } catch (error) {
    if (error instanceof NotLoadedError) return []
    throw error
  }
}
