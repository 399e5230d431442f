import * as v from 'valibot'
import { MAX_TRANSFERS_ASKED } from '../../audit/core/inquiry-messages.js'
import { call } from '../route.js'
import { flag, nullableNumber, nullableText, optionalText, quantity } from './fields.js'
import { withdrawalCase } from './items.js'
import { duplicate } from './reports.js'
import { anchor, causesInSource, transferRun } from './structure.js'

/** The longest page of the routes that the dashboard polls, and the most cases of each kind that it lists. */
export const MAX_BROWSED = MAX_TRANSFERS_ASKED

const page = {
  limit: v.exactOptional(v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(MAX_BROWSED)), 25),
  after: optionalText,
}
const place = { storage: v.string(), world: nullableText }
/** `position` is up to three numbers, and `anchor` an id. */
const anchorSearch = {
  storage: optionalText,
  /** Makes `storage` the id of one storage: that of the world `storage_world`, or without it the shared one. */
  exact_storage: flag,
  storage_world: optionalText,
  world: optionalText,
  position: optionalText,
  anchor: optionalText,
}
/** The servers that could not be asked, each with its status as a member, or 'silent' if it is alive. */
const unheard = v.array(v.object({ server_id: v.string(), status: v.string() }))
/** Up to `MAX_BROWSED` entries, and how many there are. */
const someOf = <Entry extends v.GenericSchema>(entry: Entry) =>
  v.object({ total: v.number(), entries: v.array(entry) })

/** Reads whose answers have a bounded size, however large the mesh is. */
export const browseRoutes = {
  storages_page: call(
    'GET /v1/storage-pages',
    'Get a page of the storages whose name or world contains a text, in any case',
    { search: optionalText, ...page },
    v.object({
      storages: v.array(v.object({ ...place, kinds: v.number(), quantity })),
      total: v.number(),
      next: nullableText,
      /** The worlds whose storages are left out, because only other servers host them. */
      elsewhere: someOf(v.object({ world: v.string(), hosts: v.array(v.string()) })),
    }),
  ),
  storage_lookup: call(
    'GET /v1/storages/{storage}',
    'Tell whether this server knows a storage, and otherwise name similar ones',
    { storage: v.string(), world: optionalText },
    v.object({ known: v.boolean(), similar: v.array(v.object(place)) }),
  ),
  storage_rights: call(
    'GET /v1/storages/{storage}/rights',
    'Get a page of the items of a storage, with the servers that hold the rights to each',
    { storage: v.string(), world: optionalText, search: optionalText, ...page },
    v.object({
      items: v.array(
        v.object({
          item: v.string(),
          quantity,
          rights: v.array(v.object({ server_id: v.string(), quantity })),
        }),
      ),
      total: v.number(),
      next: nullableText,
    }),
  ),
  item_label: call(
    'GET /v1/items/{item}/label',
    'Get the short name of a large item, and null for any other',
    { item: v.string() },
    v.object({ label: nullableText }),
  ),
  attention: call(
    'GET /v1/attention',
    'Get the newest conflicts, compensations and duplicates',
    {},
    v.object({
      conflicts: someOf(withdrawalCase),
      compensations: someOf(withdrawalCase),
      duplicates: someOf(duplicate),
    }),
  ),
  anchors_page: call(
    'GET /v1/anchor-pages',
    'Get a page of the anchors whose storage and world contain those texts, in any case',
    { ...anchorSearch, ...page },
    v.object({ anchors: v.array(anchor), next: nullableText }),
  ),
  transfers_page: call(
    'GET /v1/transfer-pages',
    'Get a page of the transfers at such anchors, with the states that their owners report',
    { ...anchorSearch, ...page },
    v.object({
      transfers: v.array(
        v.object({
          ...transferRun.entries,
          from_storage: nullableText,
          to_storage: nullableText,
          from_anchor: v.nullable(anchor),
          to_anchor: v.nullable(anchor),
        }),
      ),
      unheard,
      next: nullableText,
    }),
  ),
  container_transfers_page: call(
    'GET /v1/container-transfer-pages',
    'Get a page of the container transfers at such anchors or places, with the states that all servers report',
    { ...anchorSearch, ...page },
    v.object({
      transfers: v.array(
        v.object({
          ...v.pick(anchor, ['id', 'world', 'position']).entries,
          anchor: v.nullable(anchor),
          direction: v.picklist(['input', 'output']),
          filter: v.picklist(['whitelist', 'blacklist']),
          items: v.array(v.string()),
          enabled: v.boolean(),
          rate: v.number(),
          keep_in_container: nullableNumber,
          leave_in_storage: nullableNumber,
          /** The world of the storage, if none of its hosts can be reached. */
          unhosted_world: nullableText,
          /** One for each server whose game has attached the container. */
          runs: v.array(
            v.object({
              server_id: v.string(),
              state: v.string(),
              moved: quantity,
              error: v.nullish(v.string()),
              ...causesInSource,
            }),
          ),
        }),
      ),
      unheard,
      next: nullableText,
    }),
  ),
}
