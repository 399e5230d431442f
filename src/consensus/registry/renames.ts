import { encodeMessage } from '../../base/codec/encode.js'
import { expectString, expectUint } from '../../base/codec/expect.js'
import { ifReadable } from '../../base/codec/readable.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import { FrameError, InvalidArgumentError, NotFoundError } from '../../base/model/errors.js'
import { MAX_SERVER_ID_LENGTH } from '../../base/model/identity.js'
import { canonicalItemId, DEFAULT_NAMESPACE } from '../../base/model/items/item-id.js'
import { MAX_ITEM_KEY_LENGTH } from '../../base/model/items/item-key.js'
import type { RenamedIds } from '../../base/model/items/item-names.js'
import type { StrongKeys, StrongOptions } from '../group/strong-keys.js'
import type { Comparison } from '../kv/commands.js'
import type { KeyValue } from '../kv/key-value-store.js'
import type { RegistryParts } from './anchors.js'
import { change } from './attempts.js'
import { noteOfEnd } from './ended-renames.js'
import { RENAME_PREFIX, RENAMES_KEY, UPPER_CASE_KEY } from './keys.js'
import { planRename } from './rename-plan.js'
import { NO_VALUE, put, remove } from './values.js'

/** A change of an item's id, which applies in all storages and to all variants of the item's data. */
export interface ItemRename {
  /** The former id, like `minecraft:grass`. */
  readonly from: string
  /** The id under which the item counts now. */
  readonly to: string
  /** Server id of the server that wrote it. */
  readonly renamedBy: string
  /** Wall time at that server, in milliseconds since the Unix epoch. */
  readonly renamedAtMs: number
}

/** Options of `node.renames.create()`. */
export interface RenameOptions extends StrongOptions {
  /**
   * Allows the rename even if the new id is in use, or an earlier rename involves either id. The items of both ids
   * become one kind and can never be separated again. With the default, false, the call throws ConflictError.
   */
  readonly merge?: boolean
}

/** Longest id that can be renamed, or be a new one. */
export const MAX_RENAMED_ID_LENGTH = 256
const FORMAT_VERSION = 1

/** Reads and writes renames in the strong keys. */
export class RenameStore {
  constructor(
    private readonly parts: RegistryParts,
    private readonly names: RenamedIds,
  ) {}

  /** Returns the renames in this server's copy, ordered by former id. */
  list(): ItemRename[] {
    return readRenames(this.parts.store)
  }

  /** @throws InvalidArgumentError, ConflictError, and as each change of anchors */
  async write(from: string, to: string, options: RenameOptions): Promise<ItemRename> {
    const { environment, serverId, store } = this.parts
    const renamedAtMs = Math.floor(environment.clock.wallMs())
    await change(this.parts, `rename of ${from}`, options, () => {
      const known = new Map(this.list().map((rename) => [rename.from, rename.to]))
      const plan = planRename(known, from, to, options.merge ?? false)
      return (
        plan && {
          comparisons: [unchanged(store)],
          operations: [
            put(RENAMES_KEY, NO_VALUE),
            ...plan.put.map(([id, target]) => put(keyOf(id), encode(target, serverId, renamedAtMs))),
            ...plan.remove.map((id) => remove(keyOf(id))),
          ],
        }
      )
    })
    return (
      this.list().find((rename) => rename.from === from) ?? { from, to, renamedBy: serverId, renamedAtMs }
    )
  }

  /** Checks, after a read barrier, that the rename exists. @throws NotFoundError, NoQuorumError, AbortedError */
  async require(from: string, options: StrongOptions): Promise<void> {
    await this.parts.store.barrier(options)
    if (this.parts.store.get(keyOf(from)) === undefined) throw new NotFoundError(`${from} was not renamed`)
  }

  /** @throws NotFoundError, and as each change of anchors */
  async remove(from: string, options: StrongOptions): Promise<void> {
    const { environment, store } = this.parts
    await change(this.parts, `end of the rename of ${from}`, options, () => {
      const entry = store.get(keyOf(from))
      if (entry === undefined) throw new NotFoundError(`${from} was not renamed`)
      const note = noteOfEnd(store, environment.clock.wallMs(), from, renameOf(entry).to)
      return {
        comparisons: [unchanged(store)],
        operations: [put(RENAMES_KEY, NO_VALUE), remove(keyOf(from)), ...note],
      }
    })
  }

  /** Whether upper-case ids are merged into their lower-case forms, according to this server's copy. */
  get mergesUpperCase(): boolean {
    return readUpperCaseNamespace(this.parts.store) !== undefined
  }

  /**
   * Begins or ends the merging of upper-case ids. It also writes `RENAMES_KEY`, so that servers learn of the change, and
   * wait for each other to learn of it, exactly as for a rename.
   */
  async setMergesUpperCase(merges: boolean, options: StrongOptions): Promise<void> {
    const { environment, itemNamespace = DEFAULT_NAMESPACE, store } = this.parts
    await change(this.parts, 'merging of upper-case ids', options, () => {
      const merged = readUpperCaseNamespace(store)
      if ((merged !== undefined) === merges) return undefined
      const setting =
        merged === undefined
          ? [put(UPPER_CASE_KEY, encodeMessage([FORMAT_VERSION, itemNamespace]))]
          : [remove(UPPER_CASE_KEY), ...noteOfEnd(store, environment.clock.wallMs(), null, merged)]
      return { comparisons: [unchanged(store)], operations: [put(RENAMES_KEY, NO_VALUE), ...setting] }
    })
  }

  /** Returns the lower-case id into which a canonical id is merged, or the id itself. */
  inLowerCase(id: string): string {
    return this.names.inLowerCase(id)
  }

  /** Returns the canonical form of an id. @throws InvalidArgumentError */
  idOf(text: string): string {
    const id = canonicalItemId(text, this.parts.itemNamespace ?? DEFAULT_NAMESPACE)
    if (id.length <= MAX_RENAMED_ID_LENGTH) return id
    throw new InvalidArgumentError(
      `an id of ${id.length} characters cannot be renamed, at most ${MAX_RENAMED_ID_LENGTH}`,
    )
  }
}

/** Every change to the renames also writes `RENAMES_KEY`, so comparing its revision serialises the changes. */
function unchanged(store: StrongKeys): Comparison {
  const operand = store.get(RENAMES_KEY)?.modRevision ?? 0
  return { key: RENAMES_KEY, target: 'mod-revision', operator: '=', operand }
}

function keyOf(from: string): string {
  return RENAME_PREFIX + from
}

function encode(to: string, renamedBy: string, renamedAtMs: number): Uint8Array {
  return encodeMessage([FORMAT_VERSION, to, renamedBy, renamedAtMs])
}

/** Returns the stored renames, skipping those that this version cannot read. */
export function readRenames(store: StrongKeys): ItemRename[] {
  return store.list(RENAME_PREFIX).flatMap((entry) => ifReadable(() => renameOf(entry)) ?? [])
}

/** Returns the namespace in which upper-case ids are merged, or undefined if none is or the format is unknown. */
export function readUpperCaseNamespace(store: StrongKeys): string | undefined {
  const entry = store.get(UPPER_CASE_KEY)
  if (entry === undefined) return undefined
  return ifReadable(() => {
    const [format, namespace] = decodeTuple(entry.value)
    return format === FORMAT_VERSION
      ? expectString(namespace, MAX_ITEM_KEY_LENGTH, 'upper_case.namespace')
      : undefined
  })
}

/** @throws FrameError */
function renameOf({ key, value }: KeyValue): ItemRename {
  const [format, to, renamedBy, renamedAtMs] = decodeTuple(value)
  if (format !== FORMAT_VERSION)
    throw new FrameError(`a rename of format ${String(format)} is not known here`)
  return Object.freeze({
    from: key.slice(RENAME_PREFIX.length),
    to: expectString(to, MAX_RENAMED_ID_LENGTH, 'rename.to'),
    renamedBy: expectString(renamedBy, MAX_SERVER_ID_LENGTH, 'rename.by'),
    renamedAtMs: expectUint(renamedAtMs, 'rename.at_ms'),
  })
}
