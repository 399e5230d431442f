import { ifReadable } from '../../base/codec/readable.js'
import type { StrongKeys } from '../group/strong-keys.js'
import type { KeyValue } from '../kv/key-value-store.js'
import { anchorOf, storageOf } from './anchor.js'
import type { RegistryFeed } from './feed.js'
import { anchorKey, lastSegment, transfersAtPrefix } from './keys.js'
import { transferOf } from './transfer.js'
import { TRANSFERS } from './transfer-records.js'

/** The worlds of the two storages that a transfer connects. Undefined stands for a shared storage. */
interface Ends {
  readonly from: string | undefined
  readonly to: string | undefined
}

const SHARED: Ends = { from: undefined, to: undefined }

/** Determines which servers can run a transfer whose storages belong to worlds. */
export class TransferHosts {
  /** A cache by transfer id. An entry is evicted when the transfer or one of its anchors changes. */
  private readonly known = new Map<string, Ends>()

  constructor(
    private readonly store: StrongKeys,
    feed: RegistryFeed,
    /** Ids of the live servers that host a world, sorted. */
    private readonly hostsOf: (world: string) => readonly string[],
  ) {
    feed.listen(({ current, previous, type }) => {
      const id = lastSegment((current ?? previous)!.key)
      if (type === 'transfer') this.known.delete(id)
      else for (const { key } of store.list(transfersAtPrefix(id))) this.known.delete(lastSegment(key))
    })
  }

  /** Whether the transfer is cached, so that `of` need not read the strong keys. */
  knows(transfer: string): boolean {
    return this.known.has(transfer)
  }

  /**
   * Returns the servers that should run the transfer: those that host both worlds, or else those that host the
   * source. Undefined means that any server may run it.
   */
  of(transfer: string): readonly string[] | undefined {
    const { from, to } = this.endsOf(transfer)
    if (from === undefined && to === undefined) return undefined
    const [sources, targets] = [from, to].map((world) =>
      world === undefined ? undefined : this.hostsOf(world),
    )
    if (!sources || !targets) return sources ?? (targets!.length > 0 ? targets : undefined)
    const both = sources.filter((server) => targets.includes(server))
    return both.length > 0 ? both : sources
  }

  private endsOf(transfer: string): Ends {
    const known = this.known.get(transfer)
    if (known) return known
    const content = this.read(TRANSFERS.keyIn(this.store, transfer), transferOf)
    if (content === undefined) return SHARED
    const [from, to] = [content.from, content.to].map((anchor) => {
      const opened = this.read(anchorKey(anchor), anchorOf)
      return opened && storageOf(opened).world
    })
    const ends = from === undefined && to === undefined ? SHARED : { from, to }
    this.known.set(transfer, ends)
    return ends
  }

  /** Returns undefined if the entry is missing or was written by a later version. */
  private read<Entity>(key: string, decode: (entry: KeyValue) => Entity): Entity | undefined {
    const entry = this.store.get(key)
    return entry && ifReadable(() => decode(entry))
  }
}
