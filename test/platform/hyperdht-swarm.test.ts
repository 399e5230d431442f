import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { swarmAddress } from '../../src/base/model/swarm-address.js'
import type { KeyPair } from '../../src/base/ports/environment.js'
import { startDhtNodes } from '../../src/platform/hyperswarm/dht-nodes.js'
import { openHyperdhtSwarm } from '../../src/platform/hyperswarm/hyperdht-swarm.js'
import { keyPairFromSeed } from '../../src/platform/key-pair.js'
import { networkConformance } from '../../src/testing/network-conformance.js'
import { defineIn } from '../define-in.js'
import { udpPorts } from '../udp-ports.js'
import { until } from '../until.js'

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

t.test('servers find each other under a topic, and announce again after a change of network', async (t) => {
  const nodes = await startDhtNodes({ host: '127.0.0.1', port: await udpPorts(), others: [] })
  const open = () => openHyperdhtSwarm({ dht: nodes.addresses, port: 0 })
  const [one, two] = [await open(), await open()]
  t.teardown(async () => {
    await Promise.all([one.close(), two.close()])
    await nodes.close()
  })
  const topic = new Uint8Array(32).fill(9)
  t.same(await one.meet(topic, keyPair(1)), [])
  t.same(await two.meet(topic, keyPair(2)), [swarmAddress(keyPair(1).publicKey)])
  // biome-ignore lint/suspicious/noExplicitAny: the DHT node under the swarm has no types
  const { dht } = one as any
  t.same([dht.ephemeral, dht.adaptive], [true, false])
  t.same(dht.io.portRange, [0, 0], 'the system has chosen the port')
  const announced = t.capture(dht, 'announce', dht.announce)
  dht.emit('network-change', [])
  await until(() => announced.calls.length !== 0)
  await one.close()
  t.same(await two.meet(topic, keyPair(2)), [], 'a server that stops is no longer announced')
})
