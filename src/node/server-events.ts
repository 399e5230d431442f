import type { SyncEvent } from '../base/model/event.js'
import type { ReplicaId } from '../base/model/identity.js'
import type { Environment } from '../base/ports/environment.js'
import { uuidV7 } from '../base/util/uuid.js'
import { worldOfPartition } from '../durable/commit/partitions.js'
import type { StatusChange } from '../mesh/gossip/core/membership.js'
import type { NodeEmitter } from './node-events.js'

/** Emits the events that describe this server's own observations. They are local and are not replicated. */
export class ServerEvents {
  constructor(
    private readonly emitter: NodeEmitter,
    private readonly environment: Pick<Environment, 'clock' | 'random'>,
    private readonly serverId: string,
    /** Called when a server appears or disappears, before the event that says so. */
    private readonly onPresence: (server: string, presence: 'here' | 'left' | 'dead') => void = () =>
      undefined,
  ) {}

  /** Emits SERVER_JOIN or SERVER_LEAVE when a server appears or disappears. Other status changes emit nothing. */
  statusChanged({ server, before, after }: StatusChange): void {
    const wasHere = before === 'alive' || before === 'suspect'
    const isHere = after === 'alive' || after === 'suspect'
    if (wasHere === isHere) return
    const reason = after === 'left' ? 'left' : 'dead'
    this.onPresence(server, isHere ? 'here' : reason)
    if (isHere) this.emitter.emit('serverJoin', { serverId: server })
    else this.emitter.emit('serverLeave', { serverId: server, reason })
    this.emit(isHere ? 'SERVER_JOIN' : 'SERVER_LEAVE', 'server', server)
  }

  /**
   * Reports that a replica's cells differ from a peer's despite equal version vectors, which triggers a full resend.
   */
  fullSync({
    server,
    partition,
    replica,
  }: {
    readonly server: string
    readonly partition: string
    readonly replica: ReplicaId
  }): void {
    this.emitter.emit('mismatch', { serverId: server, partition, replica })
    this.emit('STORAGE_SYNC_FULL', 'replica', replica, worldOfPartition(partition))
  }

  /** Creates the STORAGE_SYNC_FULL event that tells a subscriber that it has missed events. */
  missed(): SyncEvent {
    return this.make('STORAGE_SYNC_FULL', 'server', this.serverId)
  }

  private emit(type: SyncEvent['type'], entityType: string, entityId: string, world?: string): void {
    this.emitter.emit('event', this.make(type, entityType, entityId, world))
  }

  private make(type: SyncEvent['type'], entityType: string, entityId: string, world?: string): SyncEvent {
    return {
      eventId: uuidV7(this.environment),
      type,
      entityType,
      entityId,
      origin: this.serverId,
      timestampMs: Math.floor(this.environment.clock.wallMs()),
      vectorClock: {},
      payload: new Uint8Array(),
      world,
    }
  }
}
