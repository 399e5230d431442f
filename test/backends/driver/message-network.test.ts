import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { MessageNetwork } from '../../../src/backends/driver/message-network.js'
import type { ServerMessage } from '../../../src/base/ports/backend.js'
import type { KeyPair, Network } from '../../../src/base/ports/environment.js'
import { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { keyPairFromSeed } from '../../../src/platform/key-pair.js'
import { createRealEnvironment } from '../../../src/platform/real-environment.js'
import { networkConformance } from '../../../src/testing/network-conformance.js'
import { defineIn } from '../../define-in.js'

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
