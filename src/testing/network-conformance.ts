import assert from 'node:assert/strict'
import { AddressInUseError, DialError, InvalidArgumentError } from '../base/model/errors.js'
import {
  type Channel,
  type KeyPair,
  type Listener,
  MAX_CHANNEL_MESSAGE_BYTES,
  type Network,
} from '../base/ports/environment.js'
import type { DefineTest } from './define-test.js'

/** A network for one test. */
export interface NetworkUnderTest {
  /** The network. */
  readonly network: Network
  /** A host to listen on. */
  readonly host: string
  /** A well-formed address at which nobody listens. */
  readonly nobodyAddress: string
  /** Returns a distinct key pair for each number. */
  keyPair(number: number): KeyPair
  /** Waits for a result. A network in virtual time lets its time pass meanwhile. */
  passUntil<T>(promise: Promise<T>): Promise<T>
  /** Lets time pass, in milliseconds. */
  pass(ms: number): Promise<void>
  /** Releases what the test has used. The test has closed its channels and listeners before. */
  close(): Promise<void>
}

/** No test waits for this timeout to expire. It is generous for the sake of busy machines. */
const TIMEOUT_MS = 10_000

/**
 * The conformance suite of a transport: what every `Network` must do. It defines one test for each rule, with whatever
 * test runner you have:
 *
 * ```ts
 * import { test } from 'node:test'
 * import { networkConformance } from 'silo-mesh/testing'
 *
 * networkConformance(test, () => ({ network: new MyNetwork(), … }))
 * ```
 *
 * @param test defines a test: `test` of node:test or vitest, `it` of mocha
 * @param create makes the network for one test; the test closes it
 */
export function networkConformance(
  test: DefineTest,
  create: () => NetworkUnderTest | Promise<NetworkUnderTest>,
): void {
  const check = (name: string, body: (bench: Bench) => Promise<void>) =>
    test(name, async () => {
      const bench = new Bench(await create())
      try {
        await body(bench)
      } finally {
        await bench.close()
      }
    })

  check('both ends know each other by proven keys and share a handshake hash', async (bench) => {
    const { near, far } = await bench.connect()
    assert.ok(near.initiator)
    assert.ok(!far.initiator)
    assert.deepEqual(hex(near.remotePublicKey), hex(bench.net.keyPair(1).publicKey))
    assert.deepEqual(hex(far.remotePublicKey), hex(bench.net.keyPair(2).publicKey))
    assert.deepEqual(hex(near.handshakeHash), hex(far.handshakeHash))
    assert.ok(near.handshakeHash.length >= 32)
    assert.ok(near.remoteAddress !== '' && far.remoteAddress !== '')
    const again = await bench.connect()
    assert.notEqual(hex(again.near.handshakeHash), hex(near.handshakeHash), 'unique to each handshake')
  })

  check('messages arrive whole and in order, both ways, up to the largest', async (bench) => {
    const { near, far } = await bench.connect()
    const sizes = [1, 2, 100, 65_535, 65_536, 70_000, MAX_CHANNEL_MESSAGE_BYTES, 3]
    const atFar = new Recorder(far)
    const atNear = new Recorder(near)
    for (const size of sizes) {
      near.send(patterned(size, 1))
      far.send(patterned(size, 2))
    }
    await bench.net.passUntil(Promise.all([atFar.received(sizes.length), atNear.received(sizes.length)]))
    assert.deepEqual(
      atFar.messages.map(summary),
      sizes.map((size) => summary(patterned(size, 1))),
    )
    assert.deepEqual(
      atNear.messages.map(summary),
      sizes.map((size) => summary(patterned(size, 2))),
    )
    assert.throws(() => near.send(new Uint8Array(MAX_CHANNEL_MESSAGE_BYTES + 1)), InvalidArgumentError)
    assert.throws(() => near.send(new Uint8Array(0)), InvalidArgumentError)
    assert.ok(!atNear.closedReason, 'a refused message leaves the channel open')
  })

  check('a paused reader fills the sender up, and loses nothing', async (bench) => {
    const { near, far } = await bench.connect()
    const atFar = new Recorder(far)
    const atNear = new Recorder(near)
    far.pause()
    const count = 400
    for (let index = 0; index < count; index++) near.send(patterned(100_000, index % 251))
    assert.ok(near.bufferedBytes > 30_000_000, 'what was just sent counts as buffered')
    await bench.net.pass(300)
    const whilePaused = atFar.messages.length
    assert.ok(whilePaused <= 20, `${whilePaused} messages came through a paused channel`)
    assert.ok(near.bufferedBytes > 1_000_000, 'the sender sees that the reader is slow')
    assert.equal(atNear.drains, 0)
    far.resume()
    await bench.net.passUntil(atFar.received(count))
    assert.ok(atFar.messages.every((message, index) => message[0] === patterned(1, index % 251)[0]))
    await bench.net.passUntil(atNear.drained())
    assert.ok(near.bufferedBytes < 100_000)
  })

  check('close sends what is queued and is heard once on both sides', async (bench) => {
    const { near, far } = await bench.connect()
    const atFar = new Recorder(far)
    const atNear = new Recorder(near)
    for (let index = 0; index < 20; index++) near.send(patterned(10_000, index))
    near.close('done here')
    near.close('again')
    near.send(patterned(5, 99))
    const reasons = await bench.net.passUntil(Promise.all([atNear.closed(), atFar.closed()]))
    assert.equal(reasons[0], 'done here')
    assert.ok(reasons[1].length > 0)
    assert.equal(atFar.messages.length, 20, 'all of before and none of after')
    near.send(patterned(5, 99))
    far.send(patterned(5, 99))
    near.pause()
    far.resume()
    far.close('late')
    await bench.net.pass(100)
    assert.equal(atNear.closedCount, 1)
    assert.equal(atFar.closedCount, 1)
    assert.equal(near.bufferedBytes, 0)
  })

  check('nothing is delivered after close was called here', async (bench) => {
    const { near, far } = await bench.connect()
    const atFar = new Recorder(far)
    new Recorder(near)
    near.send(patterned(10, 1))
    await bench.net.passUntil(atFar.received(1))
    far.close('enough')
    near.send(patterned(10, 2))
    await bench.net.passUntil(atFar.closed())
    assert.equal(atFar.messages.length, 1)
  })

  check('what was sent before the other side took its channel over is not lost', async (bench) => {
    const { near, far } = await bench.connect()
    new Recorder(near)
    near.send(patterned(10, 7))
    const atFar = new Recorder(far)
    await bench.net.passUntil(atFar.received(1))
    assert.equal(atFar.messages.length, 1)
  })

  check('a dial that finds nobody, or is given up, rejects with DialError', async (bench) => {
    const { net } = bench
    const options = { keyPair: net.keyPair(2), handshakeTimeoutMs: 500 }
    await assert.rejects(
      net.passUntil(net.network.dial({ ...options, address: net.nobodyAddress })),
      DialError,
    )
    await assert.rejects(net.passUntil(net.network.dial({ ...options, address: 'nonsense' })), DialError)
    await assert.rejects(net.passUntil(net.network.dial({ ...options, address: 'ws://' })), DialError)
    const abort = new AbortController()
    const address = (await bench.listener()).address
    abort.abort()
    await assert.rejects(
      net.passUntil(net.network.dial({ ...options, address, signal: abort.signal })),
      DialError,
    )
    assert.equal(bench.accepted.length, 0)
  })

  check('close ends a channel whose other side does not read any more', async (bench) => {
    const { near, far } = await bench.connect()
    far.pause()
    new Recorder(far)
    const atNear = new Recorder(near)
    for (let index = 0; index < 300; index++) near.send(patterned(100_000, index))
    near.close('nobody reads')
    assert.equal(await bench.net.passUntil(atNear.closed()), 'nobody reads')
    assert.equal(near.bufferedBytes, 0)
  })

  check('a flood of small messages arrives whole, while the other direction goes on', async (bench) => {
    const { near, far } = await bench.connect()
    const atFar = new Recorder(far)
    const atNear = new Recorder(near)
    const count = 5_000
    for (let index = 0; index < count; index++) near.send(Uint8Array.of(index & 0xff, index >> 8, 1))
    far.send(patterned(10, 1))
    await bench.net.passUntil(Promise.all([atFar.received(count), atNear.received(1)]))
    assert.ok(atFar.messages.every(([low, high], index) => low! + 256 * high! === index))
  })

  check('an address is taken once; a closed listener takes nobody and keeps its channels', async (bench) => {
    const { net } = bench
    const { near, far } = await bench.connect()
    const atFar = new Recorder(far)
    new Recorder(near)
    const { address } = await bench.listener()
    // An address is a port, or the key of the listener.
    const port = Number(/:(\d+)$/.exec(address)?.[1] ?? 0)
    const listenOptions = { host: net.host, port, keyPair: net.keyPair(1), handshakeTimeoutMs: TIMEOUT_MS }
    await assert.rejects(
      net.passUntil(net.network.listen({ ...listenOptions, onChannel: () => undefined })),
      AddressInUseError,
    )
    await net.passUntil((await bench.listener()).close())
    await assert.rejects(
      net.passUntil(net.network.dial({ address, keyPair: net.keyPair(2), handshakeTimeoutMs: 500 })),
      DialError,
    )
    near.send(patterned(10, 1))
    await net.passUntil(atFar.received(1))
    const second = await net.passUntil(net.network.listen({ ...listenOptions, onChannel: () => undefined }))
    assert.equal(second.address, address, 'the port is free again')
    await net.passUntil(second.close())
  })
}

class Bench {
  readonly accepted: Channel[] = []
  private opened: Promise<Listener> | undefined
  private waiting: ((channel: Channel) => void) | undefined
  private readonly channels: Channel[] = []

  constructor(readonly net: NetworkUnderTest) {}

  listener(): Promise<Listener> {
    this.opened ??= this.net.passUntil(
      this.net.network.listen({
        host: this.net.host,
        port: 0,
        keyPair: this.net.keyPair(1),
        handshakeTimeoutMs: TIMEOUT_MS,
        onChannel: (channel) => {
          this.accepted.push(channel)
          this.waiting?.(channel)
        },
      }),
    )
    return this.opened
  }

  /** `near` dialled, `far` was accepted. */
  async connect(): Promise<{ near: Channel; far: Channel }> {
    const { address } = await this.listener()
    const arrival = new Promise<Channel>((resolve) => {
      this.waiting = resolve
    })
    const dialled = this.net.network.dial({
      address,
      keyPair: this.net.keyPair(2),
      handshakeTimeoutMs: TIMEOUT_MS,
    })
    const [near, far] = await this.net.passUntil(Promise.all([dialled, arrival]))
    this.channels.push(near, far)
    return { near, far }
  }

  async close(): Promise<void> {
    for (const channel of this.channels) channel.close('test over')
    if (this.opened !== undefined) await this.net.passUntil((await this.opened).close())
    await this.net.close()
  }
}

class Recorder {
  readonly messages: Uint8Array[] = []
  drains = 0
  closedCount = 0
  closedReason: string | undefined
  private watchers: (() => void)[] = []

  constructor(channel: Channel) {
    channel.setHandler({
      message: (message) => {
        if (this.closedCount > 0) throw new Error('a message after closed')
        this.messages.push(message)
        this.wake()
      },
      drain: () => {
        this.drains += 1
        this.wake()
      },
      closed: (reason) => {
        this.closedCount += 1
        this.closedReason = reason
        this.wake()
      },
    })
  }

  async received(count: number): Promise<void> {
    await this.until(() => this.messages.length >= count)
  }

  async drained(): Promise<void> {
    await this.until(() => this.drains > 0)
  }

  async closed(): Promise<string> {
    await this.until(() => this.closedReason !== undefined)
    return this.closedReason!
  }

  private async until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => this.watchers.push(resolve))
  }

  private wake(): void {
    const watchers = this.watchers
    this.watchers = []
    for (const watcher of watchers) watcher()
  }
}

function patterned(size: number, seed: number): Uint8Array {
  return new Uint8Array(size).map((_, index) => (index * 31 + seed) & 0xff)
}

function summary(message: Uint8Array): string {
  return `${message.length}:${Buffer.from(message.subarray(0, 16)).toString('hex')}:${message.at(-1)}`
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}
