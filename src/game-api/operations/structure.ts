import * as v from 'valibot'
import type { StrongOptions } from '../../consensus/group/strong-keys.js'
import {
  MAX_METADATA_BYTES,
  MAX_METADATA_FIELDS,
  MAX_METADATA_NAME_LENGTH,
  MAX_METADATA_TEXT_LENGTH,
} from '../../consensus/registry/metadata.js'
import type { StorageDefinition } from '../../consensus/registry/storages.js'
import { MAX_TRANSFER_RATE } from '../../consensus/registry/transfer.js'
import type { MeshNode } from '../../node/mesh-node.js'
import {
  cursor,
  described,
  entityId,
  flag,
  integer,
  pageSize,
  patterns,
  position,
  storageId,
  timeoutMs,
  whole,
  wholeOf,
  worldId,
} from '../fields.js'
import { type Operation, repeatable, strong } from '../operation.js'
import { capacityOutput, describeCapacity } from './storage.js'

type Fields = v.ObjectEntries

/** The calls that anchors, both kinds of transfers and storage definitions have in common. They check their fields. */
interface Collection {
  create(content: object, options: StrongOptions): Promise<object>
  update(id: string, changes: object, options: StrongOptions): Promise<object>
  delete(id: string, options: StrongOptions): Promise<void>
  get(id: string, options: StrongOptions): Promise<object | undefined>
  list(filter: object): Promise<{ readonly entries: readonly object[]; readonly next: string | undefined }>
}

interface EntityKind {
  /** The prefix of its operations, which is also the name of its collection on a node. */
  readonly name: 'anchors' | 'transfers' | 'containerTransfers' | 'storages'
  readonly noun: string
  /** The fields that only `create` takes. */
  readonly fixed: Fields
  /** The fields that `update` takes too, where all of them are optional. */
  readonly changeable: Fields
  readonly filter?: Fields
  readonly deletion?: Fields
  /** Output fields that differ from those of the input. */
  readonly output?: Fields
  readonly collection?: (node: MeshNode) => Collection
}

const metadata = v.exactOptional(
  described(
    v.record(v.string(), v.union([v.string(), v.number(), v.boolean()])),
    `At most ${MAX_METADATA_FIELDS} fields and ${MAX_METADATA_BYTES} bytes, with names of 1 to ${MAX_METADATA_NAME_LENGTH} characters and texts of at most ${MAX_METADATA_TEXT_LENGTH}.`,
  ),
)
const anyEntity = v.exactOptional(entityId)
const anyWorld = v.exactOptional(worldId)
const pace = { rate: v.exactOptional(integer(1, MAX_TRANSFER_RATE)), enabled: flag }
const stockLevel = v.exactOptional(
  described(
    v.nullable(v.number()),
    'A whole number of 0 or more, or null for none. An input has no leaveInStorage.',
  ),
)
const throughRegistry = {
  registry: v.exactOptional(
    described(
      v.string(),
      'An open registry that adopts a table. The call then also decides about a row that it has refused.',
    ),
  ),
}
const limit = v.exactOptional(whole)
const capacity = v.strictObject({
  items: limit,
  kinds: v.exactOptional(described(v.number(), 'A whole number of 0 or more.')),
  perKind: limit,
})

const KINDS: readonly EntityKind[] = [
  {
    name: 'anchors',
    noun: 'an anchor',
    fixed: { id: anyEntity },
    changeable: { storage: storageId, ownWorld: flag, world: worldId, position, metadata },
    filter: {
      world: anyWorld,
      storage: v.exactOptional(storageId),
      position: v.exactOptional(described(position, 'It needs a world.')),
    },
    deletion: { cascade: flag },
  },
  {
    name: 'transfers',
    noun: 'a transfer between two anchors',
    fixed: {
      id: anyEntity,
      from: entityId,
      to: described(v.string(), 'The id of another anchor than from.'),
    },
    changeable: { items: patterns, ...pace, leaveInStorage: stockLevel, metadata },
    filter: { anchor: anyEntity },
  },
  {
    name: 'containerTransfers',
    noun: 'a transfer between a container and an anchor',
    fixed: { id: anyEntity, anchor: entityId, world: worldId, position },
    changeable: {
      direction: v.picklist(['input', 'output']),
      filter: v.exactOptional(v.picklist(['whitelist', 'blacklist'])),
      items: v.exactOptional(patterns),
      ...pace,
      keepInContainer: stockLevel,
      leaveInStorage: stockLevel,
      metadata,
    },
    filter: { anchor: anyEntity },
  },
  {
    name: 'storages',
    noun: 'the definition of a storage',
    fixed: { id: storageId, world: anyWorld },
    changeable: { capacity: v.exactOptional(capacity), metadata },
    output: { capacity: v.optional(capacityOutput) },
    collection: storageDefinitions,
  },
]

/** The operations on anchors, transfers and storage definitions: the same five for each. */
export const structureOperations = Object.fromEntries(KINDS.flatMap(operationsOf))

function operationsOf(kind: EntityKind): [string, Operation][] {
  const { changeable, deletion, filter, fixed, name, noun } = kind
  const { collection = (node) => node[name] as Collection } = kind
  const id = name === 'storages' ? storageId : entityId
  const expectedVersion = v.exactOptional(
    described(v.number(), 'The version of an earlier answer; any other gives CONFLICT.'),
  )
  const authorship = {
    createdBy: v.string(),
    createdAtMs: v.number(),
    updatedBy: v.string(),
    updatedAtMs: v.number(),
  }
  const fields: Fields = { ...fixed, ...changeable, ...kind.output, id, version: v.number(), ...authorship }
  const entity = v.object(fields) as v.GenericSchema<object>
  const changes: Record<never, never> = v.partial(v.object(changeable)).entries
  const through = (name === 'storages' ? {} : throughRegistry) as typeof throughRegistry
  const operations = {
    create: strong({
      summary: `Creates ${noun}. With the same id and content, a second call changes nothing.`,
      input: { ...fixed, ...changeable, ...through, timeoutMs },
      output: { entity },
      run: async ({ registry, timeoutMs, ...content }, { node, registries }) => ({
        entity: await (registry === undefined
          ? collection(node).create(content, { timeoutMs })
          : registries.registry(registry, name).register(content, { timeoutMs })),
      }),
    }),
    update: strong({
      summary: `Changes the given fields of ${noun}.`,
      input: { id, ...changes, expectedVersion, timeoutMs },
      output: { entity },
      async run({ id, expectedVersion, timeoutMs, ...content }, { node }) {
        const options = { timeoutMs, ...(expectedVersion !== undefined && { expectedVersion }) }
        return { entity: await collection(node).update(id, content, options) }
      },
    }),
    delete: strong({
      summary: `Deletes ${noun}.`,
      input: { id, ...deletion, ...through, expectedVersion, timeoutMs },
      output: {},
      async run({ id, registry, ...options }, { node, registries }) {
        if (registry === undefined) await collection(node).delete(id, options)
        else await registries.registry(registry, name).unregister(id, options)
        return {}
      },
    }),
    get: repeatable({
      summary: `Reads ${noun}. If there is none, the answer has no entity.`,
      input: { id, linearizable: flag, timeoutMs },
      output: { entity: v.optional(entity) },
      run: async ({ id, ...options }, { node }) => ({ entity: await collection(node).get(id, options) }),
    }),
    list: repeatable({
      summary: `Returns a page, each entry of which is ${noun}.`,
      input: { ...filter, limit: pageSize, after: cursor, linearizable: flag, timeoutMs },
      output: { entries: v.array(entity), next: v.optional(v.string()) },
      async run(query, { node }) {
        const { entries, next } = await collection(node).list(query)
        return { entries: [...entries], next }
      },
    }),
  }
  return Object.entries(operations).map(([verb, operation]) => [`${name}.${verb}`, operation])
}

/** Storage definitions, with their limits converted from and to JSON. */
function storageDefinitions({ storages }: MeshNode): Collection {
  const read = <Content extends { readonly capacity?: v.InferOutput<typeof capacity> }>(content: Content) => {
    const { capacity: given, ...others } = content
    if (given === undefined) return others
    const limits = Object.entries(given).map(([name, value]) => [name, wholeOf(value, `capacity.${name}`)])
    return { ...others, capacity: Object.fromEntries(limits) }
  }
  const describe = (found: StorageDefinition) => ({
    ...found,
    capacity: found.capacity && describeCapacity(found.capacity),
  })
  return {
    create: async (content, options) =>
      describe(await storages.create(read(content) as { id: string }, options)),
    update: async (id, changes, options) => describe(await storages.update(id, read(changes), options)),
    delete: (id, options) => storages.delete(id, options),
    get: (id, options) => storages.get(id, options).then((found) => found && describe(found)),
    list: (filter) =>
      storages.list(filter).then((page) => ({ ...page, entries: page.entries.map(describe) })),
  }
}
