import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { decodeEnvelope, encodeEnvelope } from '../../../src/backends/driver/core/packet.js'
import { MessageNetwork } from '../../../src/backends/driver/message-network.js'
import type { ServerMessage } from '../../../src/base/ports/backend.js'
import type { KeyPair, Network } from '../../../src/base/ports/environment.js'
import { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { keyPairFromSeed } from '../../../src/platform/key-pair.js'
import { createRealEnvironment } from '../../../src/platform/real-environment.js'
import { networkConformance } from '../../../src/testing/network-conformance.js'
import { defineIn } from '../../define-in.js'
import { until } from '../../until.js'

const keyPair = (number: number): KeyPair => keyPairFromSeed(new Uint8Array(32).fill(number))
const STEP_MS = 10
/** The clock skips the rest of a stall, so that a busy machine ends no conversation. */
const LONGEST_STEP_MS = 200
let nowMs = 0
let steppedMs = performance.now()
const steps = setInterval(() => {
  nowMs += Math.min(LONGEST_STEP_MS, performance.now() - steppedMs)
  steppedMs = performance.now()
}, STEP_MS)
t.teardown(() => clearInterval(steps))
const environment = { ...createRealEnvironment(), clock: { wallMs: Date.now, monotonicMs: () => nowMs } }

/** Two servers, and messages of which one in `fault` is lost, doubled or late. */
function pairOfNetworks(fault: number): { readonly network: Network; stop(): void } {
  const random = new SeededRandom('messages')
  const networks = new Map<string, MessageNetwork>()
  const carry = ({ to, bytes }: ServerMessage) => {
    const deliver = () => networks.get(to)?.arrived([bytes])
    const luck = fault === 0 ? 1 : random.uniform() * fault
    if (luck < 0.3) return
    if (luck < 0.6) setTimeout(deliver, 30)
    if (luck < 1) setTimeout(deliver, 5)
    else setImmediate(deliver)
  }
  for (const serverId of ['near', 'far'])
    networks.set(serverId, new MessageNetwork({ environment, serverId, post: carry }))
  const [near, far] = [networks.get('near')!, networks.get('far')!]
  return {
    network: {
      keyPair: (seed) => near.keyPair(seed),
      dial: (options) => near.dial(options),
      listen: (options) => far.listen(options),
    },
    stop: () => {
      for (const network of networks.values()) network.stop()
    },
  }
}

for (const fault of [0, 5]) {
  t.test(
    fault === 0 ? 'conformance' : 'conformance over messages that are lost, doubled and late',
    async (t) => {
      networkConformance(defineIn(t), () => {
        const { network, stop } = pairOfNetworks(fault)
        return {
          network,
          host: 'far',
          nobodyAddress: 'backend://nobody',
          keyPair,
          passUntil: (promise) => promise,
          pass: (ms) => sleep(ms),
          close: async () => stop(),
        }
      })
    },
  )
}

t.test('a restarted server hears nothing of a dial that its former run has answered', async (t) => {
  const mailbox: Uint8Array[] = []
  const near = new MessageNetwork({ environment, serverId: 'near', post: ({ bytes }) => mailbox.push(bytes) })
  t.teardown(() => near.stop())
  const runOfFar = async (key: number) => {
    const heard: string[] = []
    const far = new MessageNetwork({
      environment,
      serverId: 'far',
      post: ({ bytes }) => near.arrived([bytes]),
    })
    t.teardown(() => far.stop())
    const { address } = await far.listen({
      host: 'far',
      port: 0,
      keyPair: keyPair(key),
      handshakeTimeoutMs: 60_000,
      onChannel: (channel) =>
        channel.setHandler({
          message: () => heard.push('message'),
          drain: () => {},
          closed: () => heard.push('closed'),
        }),
    })
    return { address, far, heard }
  }
  const former = await runOfFar(2)
  const dialled = near.dial({ address: former.address, keyPair: keyPair(1), handshakeTimeoutMs: 60_000 })
  former.far.arrived([...mailbox])
  ;(await dialled).send(Buffer.from('hello'))
  const left = [...mailbox]
  former.far.arrived(left)
  await until(() => former.heard.length > 0)
  t.same(former.heard, ['message'])

  const restarted = await runOfFar(3)
  restarted.far.arrived(left)
  await until(() => restarted.heard.length > 0)
  t.same(restarted.heard, ['closed'])
})

t.test('the handshake follows the fields of a first part, which 0.10.0 sends without it', async (t) => {
  const packet = { kind: 'part', number: 1, more: false, bytes: Uint8Array.of(7) } as const
  const fields = `01616150${'00'.repeat(16)}0201f44107`
  for (const [handshake, hex] of [
    [undefined, `87${fields}`],
    [new Uint8Array(32).fill(9), `88${fields}5820${'09'.repeat(32)}`],
  ] as const) {
    const bytes = encodeEnvelope({ from: 'a', conversation: new Uint8Array(16), packet, handshake })
    t.equal(Buffer.from(bytes).toString('hex'), hex)
    t.equal(decodeEnvelope(bytes).handshake?.length, handshake?.length)
  }
})
