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
  /** Asks no other server whether it has everything: also drops the last copy. Default false. */
  readonly force?: boolean
  /** How long to wait for another host that has everything, in milliseconds; default 60,000. */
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

  /** The other servers that host a world, as far as known here. They are in the strong store. */
  otherHosts(world: string): string[] {
    return this.#hosted.hosts.others(checkWorldId(world))
  }

  /**
   * Hosts a world from now on, also after a restart. Its storages can be used at once. Resolves when this server has what
   * a majority of the hosts has, or at once for a new world.
   * @throws ReadLevelNotReachedError, AbortedError: the world is added, and its data still on the way
   * @throws ConflictError while it is being dropped; OverloadedError, NotRunningError, DiskFullError, JournalFailedError
   */
  async add(world: string, options: AddWorldOptions = {}): Promise<void> {
    requireKnownOptions('worlds.add', options, { timeoutMs: true, signal: true })
    const { timeoutMs = DEFAULT_TIMEOUT_MS, signal } = options
    checkTimeout(timeoutMs)
    await this.#hosted.add(checkWorldId(world), { timeoutMs, ...(signal && { signal }) })
  }

  /**
   * Gives up a world and its data here. Meanwhile its storages refuse writes. This server hands its rights over first,
   * and another host has to have everything that is here on its disk. The call needs a majority of the strong group.
   * A world in the option `worlds` comes back at the next start. After a crash the world is either here or dropped.
   * @throws WorldNotHostedError; ConflictError when no other host has everything, or a withdrawal is open; NoQuorumError:
   * the world stays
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
