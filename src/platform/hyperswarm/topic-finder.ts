import Hyperswarm, { type Discovery } from 'hyperswarm'

/** Anybody who knows a topic can announce keys under it, so only this many are kept from one look to the next. */
const MAX_FOUND = 1024

/**
 * A Hyperswarm that announces and looks up one topic, and does so again after a change of network, but makes no
 * connections. Its rules for those conflict with the mesh's: a second process with the same key would close the live
 * link before its hello is checked, one refusal would ban a key for good, and a dial would not say why it failed.
 */
export class TopicFinder extends Hyperswarm {
  private discovery: Discovery | undefined
  /** At most `MAX_FOUND` keys, which the next lookup replaces. */
  private found = new Map<string, Uint8Array>()

  /** Announces this server, and returns the keys found since the last look. Undefined if no DHT node answers. */
  async look(topic: Uint8Array): Promise<Uint8Array[] | undefined> {
    this.discovery ??= this.join(Buffer.from(topic))
    const hasAnswer = (await this.discovery.refresh().catch(() => false)) !== false
    const { found } = this
    this.found = new Map()
    return hasAnswer ? [...found.values()] : undefined
  }

  /** The mesh's own listener has this key already. */
  override async listen(): Promise<void> {}

  /** Hyperswarm has no event for a peer that it has found but not dialled, which is why its version is pinned. */
  protected override _handlePeer({ publicKey }: { readonly publicKey: Uint8Array }): void {
    if (this.found.size < MAX_FOUND) this.found.set(Buffer.from(publicKey).toString('hex'), publicKey)
  }
}
