import { ConflictError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { StrongOptions } from '../group/strong-keys.js'
import type { RegistryParts, VersionOptions } from './anchors.js'
import { change, type Plan, readBarrier, type StrongReadOptions } from './attempts.js'
import { type Authorship, checkExpectedVersion, type Entity, requireVersion } from './entity.js'
import { Turn } from './turns.js'

/** The options that every strong call has. */
export const STRONG_OPTIONS = { timeoutMs: true, signal: true } as const

/** The fields of an entity after an update. A field that is undefined counts as absent, and so keeps its value. */
export function withChanges<Stored extends Entity>(
  before: Stored,
  changes: object,
): Record<keyof Stored, unknown> {
  const given = Object.entries(changes).filter(([, value]) => value !== undefined)
  return { ...before, ...Object.fromEntries(given) }
}

/** What sets one kind of entity apart from the others. */
export interface EntityKind<Stored> {
  /** The kind's member of `MeshNode`, such as 'anchors', by which errors name a call. */
  readonly api: string
  /** Precedes an id in messages. */
  readonly noun: string
  /** @throws InvalidArgumentError */
  checkId(id: string): unknown
  /** Reads this server's copy. */
  find(id: string): Stored | undefined
  /** The key whose revision is the version of an existing entity. */
  keyOf(id: string): string
}

/** A planned write, and the call's result once the write has been committed at a revision. */
export interface Write<Result> extends Pick<Plan, 'operations'>, Partial<Pick<Plan, 'comparisons'>> {
  result?(revision: number): Result
}

/** The steps that anchors, transfers and definitions of storages have in common. */
export class EntityCalls<Stored extends Entity> {
  constructor(
    private readonly parts: RegistryParts,
    private readonly kind: EntityKind<Stored>,
  ) {}

  /** Repeating a creation changes nothing. `plan` must compare that the entity is absent. */
  async create(
    id: string,
    options: StrongOptions,
    isSame: (existing: Stored) => boolean,
    plan: (author: Authorship) => Required<Write<Stored>>,
  ): Promise<Stored> {
    const { api, find, keyOf, noun } = this.kind
    requireKnownOptions(`${api}.create`, options, STRONG_OPTIONS)
    const author = this.author()
    let existing: Stored | undefined
    let write!: Required<Write<Stored>>
    const committed = await change(this.parts, `create of ${noun} ${id}`, options, () => {
      existing = find(id)
      if (existing && isSame(existing)) return undefined
      if (existing) throw new ConflictError(`${noun} ${id} exists with other content`)
      const neverDeleted = this.parts.refusesDeleted ? [this.parts.tombstones.requireNone(keyOf(id))] : []
      write = plan(author)
      return { ...write, comparisons: [...write.comparisons, ...neverDeleted] }
    })
    return committed ? write.result(committed.revision) : existing!
  }

  /** Commits what `plan` makes of the entity, unless that has changed meanwhile. */
  async change<Result = void>(
    call: 'update' | 'delete',
    id: string,
    options: VersionOptions,
    plan: (before: Stored, facts: { readonly key: string; readonly author: Authorship }) => Write<Result>,
  ): Promise<Result> {
    const { api, checkId, keyOf, noun } = this.kind
    checkId(id)
    requireKnownOptions(`${api}.${call}`, options, { ...STRONG_OPTIONS, expectedVersion: true })
    checkExpectedVersion(options.expectedVersion)
    let write!: Write<Result>
    const what = `${call} of ${noun} ${id}`
    const prepare = (): Plan => {
      const before = this.require(id, options)
      const key = keyOf(id)
      const { createdBy, createdAtMs } = before
      write = plan(before, { key, author: { ...this.author(), createdBy, createdAtMs } })
      const unchanged = { key, target: 'mod-revision', operator: '=', operand: before.version } as const
      const comparisons = [unchanged, ...(write.comparisons ?? [])]
      return { comparisons, operations: write.operations, turn: new Turn(this.parts, id) }
    }
    const committed = await (call === 'delete'
      ? this.parts.tombstones.commit(what, options, prepare)
      : change(this.parts, what, options, prepare))
    return write.result?.(committed!.revision) as Result
  }

  async get(id: string, options: StrongReadOptions): Promise<Stored | undefined> {
    this.kind.checkId(id)
    await this.catchUp('get', options)
    return this.kind.find(id)
  }

  /** Checks the options of a read, and waits until this server's copy is as fresh as they ask. */
  catchUp(call: 'get' | 'list', options: StrongReadOptions): Promise<void> {
    requireKnownOptions(`${this.kind.api}.${call}`, options, { ...STRONG_OPTIONS, linearizable: true })
    return readBarrier(this.parts, options)
  }

  /** @throws NotFoundError, ConflictError */
  require(id: string, { expectedVersion }: VersionOptions): Stored {
    return requireVersion(this.kind.find(id), `${this.kind.noun} ${id}`, expectedVersion)
  }

  private author(): Authorship {
    const { environment, serverId } = this.parts
    const nowMs = Math.floor(environment.clock.wallMs())
    return { createdBy: serverId, createdAtMs: nowMs, updatedBy: serverId, updatedAtMs: nowMs }
  }
}
