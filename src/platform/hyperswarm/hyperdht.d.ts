/** The part of hyperdht (which has no types) that we use. */
declare module 'hyperdht' {
  import type { EventEmitter } from 'node:events'
  import type NoiseSecretStream from '@hyperswarm/secret-stream'

  interface HostPort {
    readonly host: string
    readonly port: number
  }

  interface DhtKeyPair {
    readonly publicKey: Uint8Array
    readonly secretKey: Uint8Array
  }

  interface DhtOptions {
    readonly bootstrap?: readonly HostPort[]
    readonly host?: string
    /** A port, or a range without its end. 0 counts as absent. */
    readonly port?: number | readonly [number, number]
    readonly anyPort?: boolean
    readonly firewalled?: boolean
    readonly ephemeral?: boolean
  }

  /** A UDX stream under a secret stream. */
  interface UdxStream {
    readonly remoteHost: string | null
    readonly remotePort: number
  }

  interface DhtStream extends NoiseSecretStream {
    /** Null until the connection is open. */
    readonly rawStream: UdxStream | null
    on(event: 'open', listener: () => void): this
    on(event: 'connect' | 'end' | 'close' | 'drain', listener: () => void): this
    on(event: 'data', listener: (message: Uint8Array) => void): this
    on(event: 'error', listener: (error: Error) => void): this
  }

  interface DhtServer {
    /** DHT nodes through which others may reach this server. */
    readonly relayAddresses: readonly HostPort[]
    listen(keyPair: DhtKeyPair): Promise<unknown>
    /** Announces its key again, within three seconds. */
    refresh(): void
    close(): Promise<void>
  }

  export default class HyperDHT extends EventEmitter {
    /** A node that needs no other one, and whose address is known. */
    static bootstrapper(port: number, host: string, options?: DhtOptions): HyperDHT
    constructor(options?: DhtOptions)
    /** Opens the UDP sockets. */
    bind(): Promise<void>
    fullyBootstrapped(): Promise<void>
    createServer(options: object, onConnection: (stream: DhtStream) => void): DhtServer
    connect(
      publicKey: Uint8Array,
      options: { readonly keyPair: DhtKeyPair; readonly holepunch: () => boolean },
    ): DhtStream
    destroy(options?: { readonly force?: boolean }): Promise<void>
  }
}
