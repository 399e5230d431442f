/**
 * The API of earlier releases that has since been replaced. Everything here delegates to the current API, and only
 * `MeshNode` and the option checks call this module, so the rest of the code need not know the old names.
 */
import type { AuditEntry } from '../audit/item-audit.js'
import type { MeshAudit } from '../audit/mesh-audit.js'
import type { MeshAuditOptions } from '../audit/mesh-auditor.js'
import { InvalidArgumentError, SiloMeshError } from '../base/model/errors.js'
import type { SyncEvent, SyncEventType } from '../base/model/event.js'
import { ItemNumber } from '../base/model/items/item-value.js'
import type { Lock, LockOptions } from '../base/model/lock.js'
import type { OwnedTransfer } from '../consensus/registry/transfer-ownership.js'
import type { LedgerEntry } from '../durable/ledger/entry.js'
import type { LedgerOptions } from '../durable/ledger/query.js'
import type { Publication } from '../items/shared/publications.js'
import type { Receipt } from '../items/storage/receipt.js'
import type { TransferProgress } from '../items/transfers/transfer-runner.js'
import type { WithdrawalCase } from '../items/withdrawals/withdrawal.js'
import type { StateOptions } from './api/state.js'
import type { TransferStatus } from './api/transfers.js'
import { cutLinks } from './internals.js'
import type { MeshNode } from './mesh-node.js'
import type { MemberStatus } from './status/member-status.js'
import type { RaftView } from './status/status.js'

export {
  /** @deprecated Only the command line raises this error. Read the `code` in its JSON output. */
  ControlProtocolError,
  /** @deprecated Only the command line raises this error. Read the `code` in its JSON output. */
  NoNodeError,
  /** @deprecated Only the command line raises this error. Read the `code` in its JSON output. */
  RefusedError,
  /** @deprecated Only the command line raises this error. Read the `code` in its JSON output. */
  UnknownMethodError,
  /** @deprecated Only the command line raises this error. Read the `code` in its JSON output. */
  UsageError,
} from '../base/model/program-errors.js'

/**
 * A delta did not follow the writes that a server already had.
 * @deprecated Nothing raises this error, because a server fetches the missing writes by itself.
 */
export class GapError extends SiloMeshError {
  readonly code = 'DELTA_GAP'
  readonly retryable = true
}

/**
 * A double in an item's components, even if its value is a whole number.
 * @deprecated Use `new ItemNumber('double', value)`.
 */
export class ItemDouble extends ItemNumber {
  declare readonly value: number

  constructor(value: number) {
    if (!Number.isFinite(value)) throw new InvalidArgumentError(`item double: ${value} is not finite`)
    super('double', value)
  }

  /** Recognises the doubles that `parseItemKey` returns, which are plain `ItemNumber`s. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return value instanceof ItemNumber && value.type === 'double'
  }
}

/**
 * The argument of `MeshNode.publish()`.
 * @deprecated Use `EventDraft`.
 */
export interface PublishOptions {
  /** What happened. */
  readonly type: SyncEventType
  /** The kind of entity concerned. */
  readonly entityType: string
  /** The id of the entity concerned. */
  readonly entityId: string
  /** The application's own bytes. */
  readonly payload?: Uint8Array
}

/**
 * The base class of `MeshNode`, with the methods that have moved into groups such as `node.state`. Five groups have
 * the name of the method that they replaced, so each of those is an object that can also be called. Their comments in
 * `MeshNode` need a tag of their own, or editors would show the method's deprecation for the whole group.
 */
export abstract class DeprecatedNodeMethods {
  /** `MeshNode` is the only subclass. */
  get #node(): MeshNode {
    return this as unknown as MeshNode
  }

  /** @deprecated Instead of calling `node.events()`, use `node.events.subscribe()`. */
  events(options?: { readonly signal?: AbortSignal }): AsyncIterableIterator<SyncEvent> {
    return this.#node.events.subscribe(options)
  }

  /** @deprecated Instead of calling `node.audit()`, use `node.audit.items()`. */
  audit(options?: { readonly signal?: AbortSignal }): AsyncIterableIterator<AuditEntry> {
    return this.#node.audit.items(options)
  }

  /** @deprecated Instead of calling `node.ledger()`, use `node.ledger.entries()`. */
  ledger(options?: LedgerOptions): AsyncIterableIterator<LedgerEntry> {
    return this.#node.ledger.entries(options)
  }

  /** @deprecated Instead of calling `node.members()`, use `node.members.list()`. */
  members(): MemberStatus[] {
    return this.#node.members.list()
  }

  /** @deprecated Instead of calling `node.raft()`, use `node.raft.view()`. */
  raft(): RaftView | undefined {
    return this.#node.raft.view()
  }

  /** @deprecated Use `node.events.publish()`. */
  publish(options: PublishOptions): Publication {
    return this.#node.events.publish(options)
  }

  /** @deprecated Use `node.audit.mesh()`. */
  auditMesh(options?: MeshAuditOptions): Promise<MeshAudit> {
    return this.#node.audit.mesh(options)
  }

  /** @deprecated Use `node.members.releaseName()`. */
  releaseName(serverId: string): Receipt {
    return this.#node.members.releaseName(serverId)
  }

  /** @deprecated Use `node.raft.transferLeadership()`. */
  transferLeadership(serverId: string): void {
    this.#node.raft.transferLeadership(serverId)
  }

  /** @deprecated Use `node.transfers.owned()`. */
  get ownedTransfers(): ReadonlyMap<string, OwnedTransfer> {
    return this.#node.transfers.owned()
  }

  /** @deprecated Use `node.transfers.progress()`. */
  transferProgress(): TransferProgress[] {
    return this.#node.transfers.progress()
  }

  /** @deprecated Use `node.transfers.status()`. */
  transferRun(id: string): TransferStatus {
    return this.#node.transfers.status(id)
  }

  /** @deprecated Use `node.locks.executeAtomic()`. */
  executeAtomic<Value>(
    key: string,
    operation: (lock: Lock) => Promise<Value> | Value,
    options?: LockOptions,
  ): Promise<Value> {
    return this.#node.locks.executeAtomic(key, operation, options)
  }

  /** @deprecated Use `node.withdrawals.compensations()`. */
  compensations(): WithdrawalCase[] {
    return this.#node.withdrawals.compensations()
  }

  /** @deprecated Use `node.withdrawals.acknowledge()`. */
  acknowledgeCompensation(id: string): boolean {
    return this.#node.withdrawals.acknowledge(id)
  }

  /** @deprecated Use `node.withdrawals.conflicts()`. */
  conflicts(): WithdrawalCase[] {
    return this.#node.withdrawals.conflicts()
  }

  /** @deprecated Use `node.withdrawals.resolve()`. */
  resolveConflict(id: string, decision: 'compensate' | 'keep'): boolean {
    return this.#node.withdrawals.resolve(id, decision)
  }

  /** @deprecated Use `node.state.set()`. */
  setState(key: string, value: Uint8Array | undefined, options?: StateOptions): Receipt {
    return this.#node.state.set(key, value, options)
  }

  /** @deprecated Use `node.state.get()`. */
  getState(key: string): Uint8Array | undefined {
    return this.#node.state.get(key)
  }

  /**
   * Closes and refuses links to these servers, until it is called again without them.
   * @deprecated Split a `TestMesh` of `silo-mesh/testing`, or run `silo-mesh chaos`.
   */
  setCut(serverIds: Iterable<string>): void {
    cutLinks(this.#node, serverIds)
  }
}

/** Returns a function that does what `method` does, and that also has the methods and getters of `group`. */
export function callable<Group extends object, Method extends (...args: never[]) => unknown>(
  group: Group,
  method: Method,
): Group & Method {
  const members = Object.getOwnPropertyDescriptors(Object.getPrototypeOf(group))
  for (const [name, { get }] of Object.entries(members)) {
    if (name === 'constructor') continue
    // The members use private fields, so they must run with the group itself as `this`.
    const forward = (...args: unknown[]) =>
      Reflect.apply(Reflect.get(group, name) as () => unknown, group, args)
    const member = get ? { get: () => get.call(group) } : { value: forward, writable: true }
    Object.defineProperty(method, name, { ...member, configurable: true })
  }
  return method as Group & Method
}
