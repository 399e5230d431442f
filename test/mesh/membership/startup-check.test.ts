import t from 'tap'
import type { DigestMessage } from '../../../src/mesh/gossip/core/messages.js'
import { StartupCheck } from '../../../src/mesh/membership/startup-check.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { FakeWorld } from '../link/fake-environment.js'
import { barrierOf } from './barrier.js'

t.test('a server that joins looks at each replica of its peer about once', async (t) => {
  const partition = new Partition('')
  partition.writeAs('self@01')
  let looks = 0
  const { known } = partition
  partition.known = (replica) => {
    looks += 1
    return known.call(partition, replica)
  }
  let isReady = false
  const check = new StartupCheck({
    partitions: new Map([['', partition]]),
    scheduler: new FakeWorld().environment().scheduler,
    nowMs: () => 0,
    graceMs: 1_000,
    formerWrites: barrierOf('self', ['self', 'peer'], partition),
    isNew: false,
    isClockSet: true,
    hasDisk: true,
    others: () => ['peer'],
    onVerified: () => undefined,
    expected: () => ['peer'],
    possibleHolders: () => [],
    isFirstOfMesh: false,
    hasNeverLoaded: false,
    onStage: (stage) => {
      isReady = stage === 'loaded'
    },
  })
  check.start()
  const replicas = Array.from({ length: 5_000 }, (_, number) => `mini-${number}@01`)
  const rows = replicas.map((replica) => ({ replica, sequence: 1, horizon: 1 }))
  const digest: DigestMessage = {
    partitions: [{ partition: '', rows }],
    received: 0,
    afterGap: false,
    wantsReply: false,
    more: false,
  }
  check.heardFrom('peer', digest)
  for (const replica of replicas) {
    if (isReady) t.fail('ready too early')
    partition.merge({ partition: '', replica, from: 0, to: 1, horizon: 1, repair: false, cells: [] })
    check.progressed()
  }
  t.ok(isReady)
  t.ok(looks <= 4 * replicas.length, `${looks} looks for ${replicas.length} replicas`)
})
