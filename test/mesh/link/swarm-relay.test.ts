import t from 'tap'
import { SwarmError } from '../../../src/base/model/errors.js'
import { SWARM_SCHEME, swarmAddress } from '../../../src/base/model/swarm-address.js'
import type { Swarm } from '../../../src/base/ports/environment.js'
import { MAX_SWARM_ADDRESSES, SwarmRelay, swarmTopic } from '../../../src/mesh/link/swarm-relay.js'
import { FakeWorld, fakeKeyPair } from './fake-environment.js'

const MINUTE = 60_000

class FakeSwarm implements Swarm {
  readonly network
  readonly topics: string[] = []
  announced: string[] = []
  isDown = false
  isClosed = false

  constructor(world: FakeWorld) {
    this.network = world.environment().network
  }

  async meet(topic: Uint8Array): Promise<string[]> {
    this.topics.push(Buffer.from(topic).toString('hex'))
    if (this.isDown) throw new SwarmError('no DHT node answers')
    return this.announced
  }

  async close(): Promise<void> {
    this.isClosed = true
  }
}

function relayIn(world: FakeWorld) {
  const swarm = new FakeSwarm(world)
  const logged: string[] = []
  const log = (_: unknown, message: string) => logged.push(message)
  const relay = new SwarmRelay({
    swarm,
    topic: 'a-topic-that-is-long',
    clusterId: 'sky',
    keyPair: fakeKeyPair(1),
    environment: world.environment(),
    logger: { debug: log, info: log, warn: log, error: log },
    onMet: () => undefined,
  })
  return { relay, swarm, logged }
}

t.test('looks often at first, then rarely, and often again when a link is lost', async (t) => {
  const world = new FakeWorld()
  const { relay, swarm } = relayIn(world)
  await relay.start()
  await world.pass(10_000)
  const early = swarm.topics.length
  t.ok(early >= 3, `${early} looks in ten seconds`)
  await world.pass(60 * MINUTE)
  const inAnHour = swarm.topics.length - early
  t.ok(inAnHour >= 30 && inAnHour <= 70, `${inAnHour} looks in an hour`)
  t.equal(new Set(swarm.topics).size, 1)
  relay.linkLost()
  await world.pass(10_000)
  t.ok(swarm.topics.length - early - inAnHour >= 3)
  await relay.stop()
  t.ok(swarm.isClosed)
  const before = swarm.topics.length
  await world.pass(60 * MINUTE)
  t.equal(swarm.topics.length, before)
})

t.test('who founds something waits for servers that may answer, and not for those that do not', async (t) => {
  const world = new FakeWorld()
  const { relay, swarm, logged } = relayIn(world)
  swarm.isDown = true
  await relay.start()
  await world.pass(5 * MINUTE)
  t.same(relay.awaited, [SWARM_SCHEME], 'nobody can say who is there')
  t.match(relay.status, { connected: false, problem: /no DHT node answers/ })
  t.equal(logged.length, 1, 'the same failure is logged once')
  swarm.isDown = false
  swarm.announced = [swarmAddress(fakeKeyPair(2).publicKey)]
  await world.pass(3 * MINUTE)
  t.match(relay.status, { connected: true, problem: undefined })
  t.same(relay.addresses, swarm.announced)
  t.same(relay.awaited, [], 'it had its time')
  swarm.announced = [swarmAddress(fakeKeyPair(3).publicKey)]
  while (relay.addresses[0] !== swarm.announced[0]) await world.pass(1_000)
  t.same(relay.awaited, swarm.announced)
  await relay.stop()
})

t.test('anybody who knows the topic can announce there, and fills no memory', async (t) => {
  const world = new FakeWorld()
  const { relay, swarm } = relayIn(world)
  swarm.announced = Array.from({ length: 5_000 }, (_, index) => `swarm://${index}`)
  await relay.start()
  await world.pass(100)
  t.equal(relay.addresses.length, MAX_SWARM_ADDRESSES)
  await relay.stop()
  t.notSame(swarmTopic('a', 'b'), swarmTopic('b', 'b'), 'two meshes with one topic do not meet')
})
