/** The part of hyperswarm (which has no types) that we use. */
declare module 'hyperswarm' {
  import type HyperDHT from 'hyperdht'
  import type { DhtKeyPair, DhtServer } from 'hyperdht'

  interface Discovery {
    /** Announces and looks up the topic, or joins the round that is under way. False, or a rejection, if it failed. */
    refresh(): Promise<boolean | undefined>
  }

  export default class Hyperswarm {
    constructor(options: { readonly dht: HyperDHT; readonly keyPair: DhtKeyPair })
    /** Its relay addresses go into each announcement. */
    server: DhtServer
    /** Called before each announcement. */
    listen(): Promise<unknown>
    join(topic: Uint8Array): Discovery
    /** Leaves all topics. */
    clear(): Promise<unknown>
    /** Called for each peer that a lookup finds. */
    protected _handlePeer(peer: { readonly publicKey: Uint8Array }): void
  }
}
