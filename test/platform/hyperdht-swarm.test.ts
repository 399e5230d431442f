import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { KeyPair } from '../../src/base/ports/environment.js'
import { startDhtNodes } from '../../src/platform/hyperswarm/dht-nodes.js'
import { openHyperdhtSwarm } from '../../src/platform/hyperswarm/hyperdht-swarm.js'
import { keyPairFromSeed } from '../../src/platform/key-pair.js'
import { networkConformance } from '../../src/testing/network-conformance.js'
import { defineIn } from '../define-in.js'
import { udpPorts } from '../udp-ports.js'

const keyPair = (number: number): KeyPair => keyPairFromSeed(new Uint8Array(32).fill(number))

t.test('conformance', async (t) => {
  const nodes = await startDhtNodes({ host: '127.0.0.1', port: await udpPorts(), others: [] })
  t.teardown(() => nodes.close())
  networkConformance(defineIn(t), async () => {
    const swarm = await openHyperdhtSwarm({ dht: nodes.addresses, port: 0 })
    return {
      network: swarm.network,
      host: '',
      nobodyAddress: `swarm://${'ab'.repeat(32)}`,
      keyPair,
      passUntil: (promise) => promise,
      pass: (ms) => sleep(ms),
      close: () => swarm.close(),
    }
  })
})
