import { EventEmitter } from 'node:events'
import type { RefusalReason, SiloMeshError } from '../base/model/errors.js'
import type { SyncEvent } from '../base/model/event.js'
import type { Logger } from '../base/model/logger.js'
import { callHost } from '../base/util/host-callback.js'
import type { DuplicateOperation } from '../items/retries/duplicate-operation.js'
import type { CapacityExcess } from '../items/storage/capacity-alarm.js'
import type { WithdrawalCase } from '../items/withdrawals/withdrawal.js'
import type { BackupHold } from '../saves/hold/server-hold.js'

/** Events of a node, for `node.on()`. Each has the arguments of its listener. */
export interface NodeEvents {
  /** A server joined the mesh, or is alive again. */
  serverJoin: [
    {
      /** Name of the other server. */
      serverId: string
    },
  ]
  /** A server left the mesh, or this server no longer receives its heartbeats. */
  serverLeave: [
    {
      /** Name of the other server. */
      serverId: string
      /** 'left': it departed on purpose. 'dead': its heartbeats stopped. */
      reason: 'left' | 'dead'
    },
  ]
  /** A link to another server is open. */
  linkUp: [
    {
      /** Name of the other server. */
      serverId: string
      /** Its address as this server sees it. */
      address: string
    },
  ]
  /** A link to another server has closed. */
  linkDown: [
    {
      /** Name of the other server. */
      serverId: string
      /** A human-readable reason. */
      reason: string
    },
  ]
  /** This server or the other one refused a link. */
  linkRefused: [
    {
      /** Name or address of the other server, as far as known. */
      peer: string
      /** The reason as a code. */
      reason: RefusalReason
      /** A human-readable explanation. */
      detail: string
      /** Which of the two refused. */
      by: 'local' | 'remote'
    },
  ]
  /** An event that a server has published since this node's start. Each arrives once. */
  event: [event: SyncEvent]
  /** @internal An event that was published before this node's start has arrived. */
  earlierEvent: [event: SyncEvent]
  /**
   * This server had lost writes of its own that others know, for example because a backup was restored. It continues as
   * a new replica.
   */
  incarnation: [
    {
      /** The replica as which this server writes now. */
      replica: string
      /** The replica as which it wrote before. */
      before: string
    },
  ]
  /**
   * A withdrawal of this server was compensated, so the application must take the items from the player. The event
   * is repeated for each new listener, even after a restart, until the application calls
   * `node.withdrawals.acknowledge()`.
   */
  compensated: [withdrawal: WithdrawalCase]
  /** A withdrawal of this server lost a conflict and waits for `node.withdrawals.resolve()`. */
  conflict: [withdrawal: WithdrawalCase]
  /** A provisional withdrawal of this server has ended: confirmed, compensated or kept. */
  settled: [withdrawal: WithdrawalCase]
  /**
   * A change from another server, a batch or a transfer has left a storage above its capacity, typically when a split
   * heals. It is reported once, and again only after the storage has been within that limit.
   */
  overCapacity: [excess: CapacityExcess]
  /**
   * An operation id took effect on more than one server. State 'reversed' is reported by the server that took its deposit
   * back. State 'unresolved' is reported by every server, once per start, until `node.duplicates.resolve()` is called.
   */
  duplicateOperation: [duplicate: DuplicateOperation]
  /** This server has seen the strong group's leader change or disappear. */
  leader: [
    {
      /** Name of the leader; undefined while this server knows of none. */
      serverId: string | undefined
    },
  ]
  /**
   * A backup is about to hold the moves of this server. The game can pause the jobs that write outside sessions, or to its
   * own tables, until the hold is released.
   */
  hold: [hold: BackupHold]
  /** The journal has stopped or resumed accepting writes. */
  journal: [
    {
      /** The node refuses writes unless it is 'ok'. */
      status: 'ok' | 'full' | 'failed'
      /** What the disk reported; undefined when it is 'ok'. */
      error: SiloMeshError | undefined
    },
  ]
  /** Two servers with equal version vectors had unequal state. This is a defect; the node repairs it. */
  mismatch: [
    {
      /** Name of the other server. */
      serverId: string
      /** Partition whose state differed. */
      partition: string
      /** Replica whose cells differed. */
      replica: string
    },
  ]
  /** The node has stopped. */
  stopped: []
}

/**
 * An event emitter that logs a listener's exception or rejection, so that it affects neither the node nor other
 * listeners.
 */
export class NodeEmitter {
  private readonly emitter = new EventEmitter()

  constructor(private readonly logger: Logger) {
    this.emitter.setMaxListeners(0)
  }

  on<Name extends keyof NodeEvents>(name: Name, listener: (...args: NodeEvents[Name]) => void): void {
    this.emitter.on(name, listener as (...args: unknown[]) => void)
  }

  off<Name extends keyof NodeEvents>(name: Name, listener: (...args: NodeEvents[Name]) => void): void {
    this.emitter.off(name, listener as (...args: unknown[]) => void)
  }

  emit<Name extends keyof NodeEvents>(name: Name, ...args: NodeEvents[Name]): void {
    for (const listener of this.emitter.listeners(name)) {
      callHost(listener as (...given: unknown[]) => unknown, args, (error) =>
        this.logger.error({ event: name, error }, 'a listener threw or rejected'),
      )
    }
  }
}
