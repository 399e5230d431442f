import {
  ConflictError,
  InvalidArgumentError,
  NotRunningError,
  OverloadedError,
} from '../../base/model/errors.js'
import { checkWorldId } from '../../base/model/names.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { checkPosition, placeKey } from '../../base/model/world-position.js'
import type { ContainerPlace } from '../../consensus/registry/container-transfers.js'
import type { CheckpointScope } from '../../durable/checkpoints/scope.js'
import {
  AttachedContainer,
  type AttachmentHost,
  type ContainerReport,
} from '../../items/containers/attached-container.js'
import { type Container, checkContainer } from '../../items/containers/container.js'
import { ContainerRounds } from '../../items/containers/container-rounds.js'
import { isOfPackage } from '../../items/containers/direct-access.js'
import { GuardedContainer } from '../../items/containers/guarded-container.js'
import type { Amount } from '../../items/storage/amounts.js'
import { checkOperationOptions } from '../../items/withdrawals/withdraw-options.js'
import type { SaveSession } from '../../saves/session/save-session.js'

/** The most containers that can be attached to one node. */
export const MAX_ATTACHED_CONTAINERS = 65_536

/** Where a container stands, and which session saves it. */
export interface SessionAttachOptions extends ContainerPlace {
  /**
   * The session whose `inventory` is or includes the container. The moves carry its scope and the container's name, and
   * the container is detached when the session ends.
   */
  readonly session: SaveSession
}

/** Where a container stands, and which save contains it, for a game that corrects its containers itself. */
export interface AttachOptions extends ContainerPlace {
  /**
   * The save that contains the container, normally `session.scope` of its world. It lets the node undo moves that a
   * crash of the game has forgotten. With null, such a crash doubles or loses what was moved since the last save.
   */
  readonly scope: CheckpointScope | null
  /** Names the container in the ledger and in the corrections of a save. The default is `container:x,y,z`. */
  readonly by?: string
  /** Detaches the container. Pass `session.signal`, so that it stops with the session. */
  readonly signal?: AbortSignal
}

/** `node.containers`: the containers whose chunks are loaded on this server. Their container transfers run here. */
export class Containers {
  readonly #host: AttachmentHost
  /** At most `MAX_ATTACHED_CONTAINERS`, each removed when it is detached. */
  readonly #attached = new Map<string, AttachedContainer>()
  readonly #rounds: ContainerRounds
  #isStopped = false

  /** @internal */
  constructor(host: AttachmentHost) {
    this.#host = host
    this.#rounds = new ContainerRounds(
      host.environment,
      host.registry.parts.store,
      host.commits,
      host.isBatched,
      host.freshness,
    )
  }

  /**
   * Hands a container to the node when its chunk is loaded. The transfers at its position run until it is detached,
   * including those that are created later. Detach it when the chunk is unloaded or the block is broken.
   * @throws InvalidArgumentError, NotRunningError, OverloadedError, or ConflictError if the position has a container
   */
  attach(container: Container<Amount>, given: SessionAttachOptions | AttachOptions): AttachedContainer {
    this.#host.requireLasting?.()
    checkContainer('containers.attach', container)
    const { guarded, options } = this.#resolve(container, given)
    const place = { world: checkWorldId(options.world), position: checkPosition(options.position) }
    const { x, y, z } = place.position
    const { by = `container:${x},${y},${z}`, scope, signal } = options
    if (scope === undefined)
      throw new InvalidArgumentError(
        'containers.attach: scope must name the save that contains the container, or be null if it is never saved; or pass session instead',
      )
    const operation = { by, ...(scope !== null && { scope }) }
    checkOperationOptions('containers.attach', operation)
    const key = placeKey(place.world, place.position)
    if (this.#isStopped) throw new NotRunningError('the node has stopped')
    if (this.#attached.has(key))
      throw new ConflictError(`a container is attached at ${key} already; detach it first`)
    if (this.#attached.size >= MAX_ATTACHED_CONTAINERS)
      throw new OverloadedError(
        `${MAX_ATTACHED_CONTAINERS} containers are attached; detach those of unloaded chunks`,
      )

    const forgetName = this.#host.nameMachine(by)
    const attached = new AttachedContainer(this.#host, guarded, place, operation, () => {
      this.#attached.delete(key)
      forgetName?.()
    })
    this.#attached.set(key, attached)
    // The game may replace a method at any time, so each visit asks anew.
    attached.start(this.#rounds, signal, () => {
      if (!isOfPackage(container)) this.onOwnContainerVisited?.()
    })
    return attached
  }

  /** @internal Undefined unless the transfer's container is attached here and has been visited. */
  progressOf(transferId: string): ContainerReport | undefined {
    const transfer = this.#host.registry.containerTransfers.peek(transferId)
    const attached = transfer && this.#attached.get(placeKey(transfer.world, transfer.position))
    return attached?.reportOn(transferId)
  }

  /** @internal Is told after each visit to a container of the game's own making, whose code may have changed anything. */
  onOwnContainerVisited: (() => void) | undefined

  /** @internal As `ContainerRounds.lengthenSlice`. */
  lengthenSlice(extraMs: number): void {
    this.#rounds.lengthenSlice(extraMs)
  }

  /** @internal */
  stopped(): void {
    this.#isStopped = true
    for (const attached of [...this.#attached.values()]) attached.detach()
  }

  /** Replaces a session by the scope, the name and the signal that it stands for. @throws InvalidArgumentError */
  #resolve(
    container: Container<Amount>,
    given: SessionAttachOptions | AttachOptions,
  ): { guarded: GuardedContainer; options: AttachOptions } {
    const place = { world: true, position: true } as const
    if (typeof given !== 'object' || given === null || !('session' in given)) {
      requireKnownOptions('containers.attach', given, { ...place, scope: true, by: true, signal: true })
      return { guarded: new GuardedContainer(container, this.#host), options: given }
    }
    requireKnownOptions('containers.attach', given, { ...place, session: true })
    const { position, session, world } = given
    if (typeof session?.guard !== 'function')
      throw new InvalidArgumentError(
        'containers.attach: session must be what `await node.saves.open()` returns',
      )
    session.signal.throwIfAborted()
    const { by, guarded } = session.guard(container)
    return { guarded, options: { world, position, scope: session.scope, by, signal: session.signal } }
  }
}
