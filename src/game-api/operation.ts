import * as v from 'valibot'
import type { BatchWrite } from '../items/storage/batch.js'
import type { WritesWanted } from '../items/storage/batches.js'
import type { Storage } from '../items/storage/storage.js'
import type { GameApiAccess } from '../node/access/game-api.js'
import type { MeshNode } from '../node/mesh-node.js'
import type { RemoteContainers } from './remote-containers.js'
import type { RemoteLocks } from './remote-locks.js'
import type { RemoteRegistries } from './remote-registries.js'

/** What the operations work on. */
export interface Services {
  readonly node: MeshNode
  readonly core: GameApiAccess
  readonly locks: RemoteLocks
  readonly registries: RemoteRegistries
  readonly containers: RemoteContainers
  /** Returns the storage that an operation names. @throws InvalidArgumentError, WorldNotHostedError */
  storage(place: { readonly storage: string; readonly world?: string }): Storage
}

/** The deposits and withdrawals of one operation. */
export interface Changes {
  readonly storage: Storage
  readonly writes: readonly BatchWrite[]
  /** The operation takes what there is. Otherwise it makes all writes or none. */
  readonly acceptsFewer?: boolean
  /** How long an operation that borrows may wait. */
  readonly timeoutMs?: number
  /** Set if a machine or a session takes. A machine's name is unique only within the scope that the operation has. */
  readonly taker?: Pick<WritesWanted, 'machine' | 'scope'> | undefined
}

type Fields = v.ObjectEntries
type Input<In extends Fields> = v.InferOutput<v.StrictObjectSchema<In, undefined>>
type Output<Out extends Fields> = Readonly<v.InferOutput<v.ObjectSchema<Out, undefined>>>

interface Description<In extends Fields, Out extends Fields> {
  readonly summary: string
  readonly input: In
  readonly output: Out
}

/** An operation that is safe to repeat. It is never journalled, and runs again in a repeated request. */
interface Repeatable<In extends Fields, Out extends Fields> extends Description<In, Out> {
  run(input: Input<In>, services: Services): Output<Out> | Promise<Output<Out>>
}

/** A synchronous write to one partition, whose outcome is journalled atomically with it. */
interface Write<In extends Fields, Out extends Fields> extends Description<In, Out> {
  /** The world whose partition `run` writes to, or undefined for the shared one. It is called before `run`. */
  world(input: Input<In>, services: Services): string | undefined
  /** Set if the operation first waits for the rights that its `changes` need. */
  readonly borrows?: true
  /** What `run` is going to withdraw, or to deposit for later operations to take. It has no effect. */
  changes?(input: Input<In>, services: Services): Changes
  run(input: Input<In>, services: Services): Output<Out>
}

/** A change of checkpoint marks. Marks bypass the queues of the partitions, so it runs once earlier writes are durable. */
interface Marking<In extends Fields, Out extends Fields> extends Description<In, Out> {
  /** `request` is the same object for all operations of one request. */
  run(
    input: Input<In>,
    services: Services,
    request: { readonly client?: string; readonly instance?: string },
  ): Output<Out>
}

/** A change in the strong keys, which cannot share an append with this server's journal and so runs at most once. */
interface Strong<In extends Fields, Out extends Fields> extends Description<In, Out> {
  run(input: Input<In>, services: Services): Promise<Output<Out>>
}

type Compiled<Kind extends string, Definition> = Definition & {
  readonly kind: Kind
  /** Checks the operation's fields, including `op`. */
  readonly schema: v.GenericSchema<unknown, Input<Fields>>
}

/**
 * One operation of the game API. This is its only description: requests are checked by it, the runner learns from its
 * kind how to make it take effect once, and the OpenAPI document is made from it.
 */
export type Operation =
  | Compiled<'repeatable', Repeatable<Fields, Fields>>
  | Compiled<'write', Write<Fields, Fields>>
  | Compiled<'marking', Marking<Fields, Fields>>
  | Compiled<'strong', Strong<Fields, Fields>>

export function repeatable<In extends Fields, Out extends Fields>(
  definition: Repeatable<In, Out>,
): Operation {
  return compile('repeatable', definition)
}

export function write<In extends Fields, Out extends Fields>(definition: Write<In, Out>): Operation {
  return compile('write', definition)
}

export function marking<In extends Fields, Out extends Fields>(definition: Marking<In, Out>): Operation {
  return compile('marking', definition)
}

export function strong<In extends Fields, Out extends Fields>(definition: Strong<In, Out>): Operation {
  return compile('strong', definition)
}

function compile(kind: Operation['kind'], definition: Description<Fields, Fields>): Operation {
  const schema = v.strictObject({ op: v.string(), ...definition.input })
  return { ...definition, kind, schema } as unknown as Operation
}
