import type { GroupAdvertisement } from './group-advertisement.js'

/** What a prospective founder of the strong group knows about its mesh. */
export interface FoundingView {
  readonly nowMs: number
  /** The latest advertisement from each linked server that has sent one. */
  readonly advertisements: ReadonlyMap<string, GroupAdvertisement>
  /** Linked servers that have not said yet whether they belong to a group, and configured addresses without a link. */
  readonly unheard: readonly string[]
  /** Whether the options name this server the founder, or all of its listed peers have nominated it. */
  readonly isChosen: boolean
}

export interface FoundingOptions {
  readonly serverId: string
  /**
   * How long all peers must have reported no group. Servers that are not configured may connect during this time.
   */
  readonly graceMs: number
  /** The server may have belonged to a group before, so it must hear from a peer even if none is configured. */
  readonly mayHaveBelonged: boolean
}

/**
 * Decides when a chosen founder whose journal knows of no group founds one. A server that
 * has lost its journal has the same options as one that never ran. So it asks first: every configured peer, and
 * every server that has dialled in, must say that it belongs to no group. Pure.
 */
export class Founding {
  private deniedSinceMs: number | undefined
  private isChosen = false

  constructor(private readonly options: FoundingOptions) {}

  /** Whether to found the group now. Not to be called once this server belongs to a group. */
  isDue({ nowMs, advertisements, isChosen, unheard }: FoundingView): boolean {
    this.isChosen = isChosen
    const { graceMs, mayHaveBelonged } = this.options
    if (advertisements.size === 0 && unheard.length === 0 && !mayHaveBelonged) return isChosen
    const isDenied =
      advertisements.size > 0 && unheard.length === 0 && [...advertisements.values()].every(isWithoutGroup)
    this.deniedSinceMs = isDenied ? (this.deniedSinceMs ?? nowMs) : undefined
    return this.isReady && nowMs - this.deniedSinceMs! >= graceMs && !this.isOthersTurn(advertisements)
  }

  /** Whether this server is chosen, and every peer has reported that it belongs to no group. */
  get isReady(): boolean {
    return this.isChosen && this.deniedSinceMs !== undefined
  }

  /** Of several servers that are ready to found, the one with the lowest name does. */
  private isOthersTurn(advertisements: FoundingView['advertisements']): boolean {
    return [...advertisements].some(
      ([server, { isFounding }]) => isFounding && server < this.options.serverId,
    )
  }
}

function isWithoutGroup({ groupId }: GroupAdvertisement): boolean {
  return groupId === ''
}
