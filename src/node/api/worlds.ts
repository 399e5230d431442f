import { InvalidArgumentError } from '../../base/model/errors.js'
import { checkWorldId } from '../../base/model/names.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { HostedWorlds } from '../worlds/hosted-worlds.js'

/** How long to wait for the data of a world. */
export interface AddWorldOptions {
  /** How long to wait, in milliseconds; default 60,000. */
  readonly timeoutMs?: number
  /** Ends the wait; the call rejects with AbortedError, and the world stays. */
  readonly signal?: AbortSignal
}

/** How to drop a world. */
export interface DropWorldOptions {
  /**
   * Drops the world without checking that another host holds its data, even if this is the last copy. Default false.
   */
  readonly force?: boolean
  /** How long to wait for another host to hold all of the world's data, in milliseconds. Default 60,000. */
  readonly timeoutMs?: number
}

const DEFAULT_TIMEOUT_MS = 60_000

/** `node.worlds`: the worlds whose storages this server has, in addition to the shared ones. */
export class Worlds {
  readonly #hosted: HostedWorlds

  /** @internal */
  constructor(hosted: HostedWorlds) {
    this.#hosted = hosted
  }

  /** The worlds that this server hosts, sorted. */
  list(): string[] {
    return this.#hosted.list()
  }

  /** Lists the other servers that host a world, according to this server's copy of the strong keys. */
  otherHosts(world: string): string[] {
    return this.#hosted.hosts.others(checkWorldId(world))
  }

  /**
   * Starts hosting a world, and keeps hosting it after a restart. Its storages take deposits at once, and refuse reads until they are loaded. The call
   * resolves once this server has caught up with a majority of the world's hosts, or right away for a new world.
   * @throws ReadLevelNotReachedError, NotLoadedError, AbortedError: the world was added, but its data is still arriving
   * @throws ConflictError while the world is being dropped; OverloadedError, NotRunningError, DiskFullError,
   * JournalFailedError
   */
  async add(world: string, options: AddWorldOptions = {}): Promise<void> {
    requireKnownOptions('worlds.add', options, { timeoutMs: true, signal: true })
    const { timeoutMs = DEFAULT_TIMEOUT_MS, signal } = options
    checkTimeout(timeoutMs)
    await this.#hosted.add(checkWorldId(world), { timeoutMs, ...(signal && { signal }) })
  }

  /**
   * Stops hosting a world and deletes its local data. Its storages refuse writes in the meantime. This server first
   * hands over its rights and waits until another host has all of its data on disk, which needs a majority of the
   * strong group. The drop is atomic across a crash. A world listed in the option `worlds` comes back at the next
   * start.
   *
   * Two hosts that drop a world at once may both keep it.
   * @throws WorldNotHostedError; ConflictError if no other host has all the data or a withdrawal is open;
   * NoQuorumError. After these errors the world is still hosted if it was before.
   */
  async drop(world: string, options: DropWorldOptions = {}): Promise<void> {
    requireKnownOptions('worlds.drop', options, { force: true, timeoutMs: true })
    const { force = false, timeoutMs = DEFAULT_TIMEOUT_MS } = options
    if (typeof force !== 'boolean') throw new InvalidArgumentError('force: true or false expected')
    checkTimeout(timeoutMs)
    await this.#hosted.drop(checkWorldId(world), force, timeoutMs)
  }
}

function checkTimeout(timeoutMs: number): void {
  if (!(Number.isFinite(timeoutMs) && timeoutMs >= 0))
    throw new InvalidArgumentError('timeoutMs: 0 or more expected')
}
