import {
  ConflictError,
  InvalidArgumentError,
  NoQuorumError,
  OutcomeUnknownError,
} from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { Deadline, pause } from '../../base/util/deadline.js'
import {
  compareHomes,
  encodeMove,
  epochOf,
  HOME_ID_BYTES,
  type Home,
  MESH_PLACE,
  makeHome,
  PLACE_NAME,
  placeOf,
} from '../../consensus/home/core/home.js'
import { GROUP_MOVED_KEY } from '../../consensus/kv/group-keys.js'
import type { NodeCore } from '../node-core.js'

const DEFAULT_MOVE_TIMEOUT_MS = 60_000
const MAX_MOVE_TIMEOUT_MS = 3_600_000
const LOOK_MS = 50

/** Where the strong keys are, as one server sees it. */
export interface HomeView {
  /** 'mesh', or the name of a backend. */
  readonly place: string
  /** Increases with each move, and is 0 before the first. */
  readonly epoch: number
  /** The destination of a move that is in progress. */
  readonly movingTo: string | undefined
  /** Why strong operations wait for a move; undefined when they do not. */
  readonly problem: string | undefined
}

/** Options of `node.home.move()`. */
export interface MoveHomeOptions {
  /**
   * Copies this server's keys without consulting the current home or other servers. Use it on one server only, when
   * the home or the server that began a move is gone for good. Strong writes that this server lacks are lost.
   */
  readonly acceptDataLoss?: boolean
  /** How long to wait, in milliseconds; default 60,000. */
  readonly timeoutMs?: number
  /** Ends the wait. A move that has begun goes on. */
  readonly signal?: AbortSignal
}

/**
 * `node.home`: the place (the Raft group or a backend) that holds the mesh's anchors, transfers, renames and locks.
 */
export class StrongHome {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /** Returns the current location of the strong keys. */
  view(): HomeView {
    const { home, move, place, problem } = this.#core.home
    return { place, epoch: epochOf(home), movingTo: move && placeOf(move.to), problem }
  }

  /**
   * Moves the strong keys of the whole mesh to 'mesh', or to the backend with that name. Resolves when the new home answers.
   * Strong operations wait for a few seconds, locks stay with their holders, and items never wait. When this server crashes, its
   * next start completes the move. Does nothing when the keys are there already.
   *
   * Versions are preserved, and fencing tokens keep growing. A server that was off follows when it starts with both
   * places in its settings. If it reaches only a restored copy of the former backend, the strong keys that it writes
   * there are lost. One that lacks the new place goes on moving items, and its strong operations fail with
   * HomeMovingError.
   * @throws InvalidArgumentError for a place that this server lacks. ConflictError when a server cannot reach the place, or
   *   another move is under way. NoQuorumError when the present home does not answer. OutcomeUnknownError and AbortedError
   *   when the wait ends: see `view`. NotRunningError, DiskFullError and JournalFailedError when this server cannot write
   */
  async move(place: string, options: MoveHomeOptions = {}): Promise<HomeView> {
    requireKnownOptions('home.move', options, { acceptDataLoss: true, timeoutMs: true, signal: true })
    const { acceptDataLoss = false, timeoutMs = DEFAULT_MOVE_TIMEOUT_MS, signal } = options
    if (typeof acceptDataLoss !== 'boolean') throw new InvalidArgumentError('acceptDataLoss: true or false')
    if (!(timeoutMs > 0 && timeoutMs <= MAX_MOVE_TIMEOUT_MS))
      throw new InvalidArgumentError(`timeoutMs: 1 to ${MAX_MOVE_TIMEOUT_MS} milliseconds`)
    const { environment, home } = this.#core
    this.#core.requireWritable()
    if (place === home.place && !acceptDataLoss && !home.problem) return this.view()
    this.#requireReachable(place, acceptDataLoss)
    const expired = () => new OutcomeUnknownError(`the move to ${place} has begun but did not finish in time`)
    const deadline = new Deadline({ environment, timeoutMs, signal, expired })
    try {
      const limits = () => ({ timeoutMs: deadline.restMs(), ...(signal && { signal }) })
      const to = await this.#begin(place, acceptDataLoss, limits())
      while (compareHomes(home.home, to) < 0) {
        if (this.#core.stopping) throw expired()
        await deadline.wait(pause(environment.scheduler, LOOK_MS))
      }
      await home.store.barrier(limits()).catch((error: unknown) => {
        throw error instanceof NoQuorumError ? expired() : error
      })
      return this.view()
    } finally {
      deadline.dispose()
    }
  }

  async #begin(place: string, isForced: boolean, limits: { readonly timeoutMs: number }): Promise<Home> {
    const { durableState, environment, home } = this.#core
    const id = environment.random.bytes(HOME_ID_BYTES)
    if (isForced) {
      // Skip an epoch, to outrank a move that another server may have begun without this one knowing.
      const to = makeHome(epochOf(home.move?.to ?? home.home) + 2, id, place)
      home.force(to)
      return to
    }
    const source = home.store.open
    if (!source || home.problem) throw new ConflictError(`another move has not ended: ${home.problem}`)
    const to = makeHome(epochOf(home.home) + 1, id, place)
    const value = encodeMove({ to, mover: durableState.incarnation.replica })
    try {
      await source.transact({ success: [{ kind: 'put', key: GROUP_MOVED_KEY, value, lease: 0 }] }, limits)
    } catch (error) {
      if (home.store.open === source) throw error
      if (home.move?.to !== to && home.home !== to)
        throw new ConflictError('another server has begun a move first')
    }
    return to
  }

  #requireReachable(place: string, isForced: boolean): void {
    const { config, groups, links } = this.#core
    if (place === MESH_PLACE) {
      if (config.dataDir !== undefined || config.ephemeral) return
      throw new ConflictError(
        'this server would found the Raft group, and has no dataDir: move on a server with one',
      )
    }
    const { backend, secondBackend } = links.relayStatus
    const backends = [backend, secondBackend].filter((each) => each !== undefined)
    const found = backends.find(({ name }) => name === place)
    if (!found || !PLACE_NAME.test(place)) {
      const known = [MESH_PLACE, ...backends.map(({ name }) => name)].join(', ')
      throw new InvalidArgumentError(
        `place: this server has ${known}. A backend needs a name of 1 to 16 of a-z 0-9 -`,
      )
    }
    const lacking = [
      ...(found.connected ? [] : [config.serverId]),
      ...(isForced ? [] : groups.lacking(place)),
    ]
    if (lacking.length > 0)
      throw new ConflictError(
        `not connected to ${place}: ${lacking.join(', ')}. Give each server that backend first`,
      )
  }
}
