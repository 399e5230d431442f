import t from 'tap'
import { MessageType } from '../../../../src/base/codec/message-type.js'
import { decodeTuple } from '../../../../src/base/codec/safe-cbor.js'
import type { WireTuple } from '../../../../src/base/codec/wire-value.js'
import {
  AcknowledgementRelay,
  holdingsFromTuple,
} from '../../../../src/mesh/gossip/core/acknowledgement-relay.js'
import { Acknowledgements } from '../../../../src/mesh/gossip/core/acknowledgements.js'
import { EdgeFeed } from '../../../../src/mesh/gossip/core/edge-feed.js'
import { FirstLoad } from '../../../../src/mesh/gossip/core/first-load.js'
import { Heartbeats } from '../../../../src/mesh/gossip/core/heartbeats.js'
import { Membership } from '../../../../src/mesh/gossip/core/membership.js'
import { type DigestMessage, heartbeatFromTuple } from '../../../../src/mesh/gossip/core/messages.js'
import { Peer } from '../../../../src/mesh/gossip/core/peer.js'
import { PeerQueries } from '../../../../src/mesh/gossip/core/peer-queries.js'
import { MAX_HOPS } from '../../../../src/mesh/gossip/core/router.js'
import { SilentLinks } from '../../../../src/mesh/gossip/core/silent-links.js'
import { Partition } from '../../../../src/state/partition/partition.js'
import { Server } from './network.js'

function recorded(server: string) {
  const sent: WireTuple[] = []
  const link = {
    sendControl: (bytes: Uint8Array) => void sent.push(decodeTuple(bytes)),
    sendBulk: () => true,
  }
  return { peer: Object.assign(new Peer(server, link), { hasGreeted: true }), sent }
}

function timers() {
  const tasks: (() => void)[] = []
  const delays: number[] = []
  const after = (delayMs: number, task: () => void) => {
    delays.push(delayMs)
    tasks.push(task)
  }
  return { after, delays, fire: () => tasks.shift()!() }
}

const holdingFor = (writer: string) => ({
  holder: 'a',
  partition: '',
  replica: `${writer}@1`,
  number: 1,
  hopsLeft: MAX_HOPS,
})

t.test('a hub passes a lone delta on at once, and a burst together', async (t) => {
  const { after, fire } = timers()
  const { peer } = recorded('edge')
  let pumps = 0
  const feed = new EdgeFeed(after, () => pumps++)
  const relay = () => {
    feed.add(peer)
    feed.flush()
  }
  for (let delta = 0; delta < 50; delta++) relay()
  t.equal(pumps, 1)
  fire()
  t.equal(pumps, 2)
  fire()
  relay()
  t.equal(pumps, 3, 'the burst is over')
})

t.test('an acknowledgement waits for a route to its writer, but not for ever', async (t) => {
  const { peer, sent } = recorded('hub')
  const routed = new Set<string>()
  const relay = new AcknowledgementRelay({
    ...timers(),
    nextHop: (to) => (routed.has(to) ? peer : undefined),
  })
  for (const writer of ['soon', 'late']) relay.add(holdingFor(writer))
  relay.retry()
  routed.add('soon')
  for (let round = 0; round < 3; round++) relay.retry()
  routed.add('late')
  relay.retry()
  t.same(
    sent.flatMap(holdingsFromTuple).map(({ replica }) => replica),
    ['soon@1'],
  )
})

t.test('a relay collects acknowledgements for longer while they go to many writers', async (t) => {
  const { after, delays, fire } = timers()
  const relay = new AcknowledgementRelay({ after, nextHop: (writer) => recorded(writer).peer })
  for (const writers of [1, 30, 90, 1, 1]) {
    for (let writer = 0; writer < writers; writer++) relay.add(holdingFor(`s${writer}`))
    relay.flushSoon()
    fire()
  }
  t.same(delays, [10, 10, 60, 100, 10])
})

t.test('a writer asks a newcomer for its acknowledgement later than a server that lags', async (t) => {
  const writer = new Server('w', [''])
  for (const item of ['stone', 'coal']) writer.write(item)
  const acknowledgements = new Acknowledgements(() => true)
  acknowledgements.raise('lagging', '', writer.replica, 1)
  const others = new Map(['lagging', 'new'].map((name) => [name, recorded(name)]))
  const peerQueries = new PeerQueries({
    serverId: 'w',
    partitions: writer.partitions,
    acknowledgements,
    peers: new Map(),
    digestHeard: () => undefined,
    ownWritesLost: () => undefined,
    uniform: () => 0,
    linkTo: (server) => others.get(server)?.peer.link,
    holders: () => [...others.keys()],
    awaitedReports: () => [],
  })
  for (let round = 0; round < 5; round++) peerQueries.requestAcknowledgements()
  t.same(
    [...others.values()].map(({ sent }) => sent.length),
    [4, 1],
  )
})

t.test('a server asks for the acknowledgements of its former replica, which its fold needs', async (t) => {
  const writer = new Server('w', [''])
  const replica = 'w@0'
  writer.partition().merge({ partition: '', replica, from: 0, to: 3, horizon: 3, repair: false, cells: [] })
  const acknowledgements = new Acknowledgements(() => true)
  acknowledgements.raise('heard', '', replica, 3)
  const others = new Map(['heard', 'unheard'].map((name) => [name, recorded(name)]))
  new PeerQueries({
    serverId: 'w',
    partitions: writer.partitions,
    acknowledgements,
    peers: new Map(),
    digestHeard: () => undefined,
    ownWritesLost: () => undefined,
    uniform: () => 0,
    linkTo: (server) => others.get(server)?.peer.link,
    holders: () => [...others.keys()],
    awaitedReports: () => [],
  }).requestAcknowledgements()
  t.same(
    [...others.values()].map(({ sent }) => sent),
    [[], [[MessageType.acknowledgeRequest, '', replica]]],
  )
})

t.test('a routed request gets no report while a link to its name can still deliver writes', async (t) => {
  const [direct, routed] = [recorded('asker'), recorded('asker')]
  const peers = new Map([['asker', direct.peer]])
  const peerQueries = new PeerQueries({
    serverId: 'w',
    partitions: new Server('w', ['']).partitions,
    acknowledgements: new Acknowledgements(() => true),
    peers,
    digestHeard: () => undefined,
    ownWritesLost: () => undefined,
    uniform: () => 0,
    linkTo: () => undefined,
    holders: () => [],
    awaitedReports: () => [],
  })
  const answersTo = ({ peer, sent }: typeof direct) => {
    peerQueries.onReportRequest(peer, [MessageType.reportRequest, 1, '', 0])
    return sent.splice(0).map(([type]) => type)
  }
  t.same(answersTo(routed), [])
  t.same(answersTo(direct), [MessageType.report])
  peers.clear()
  t.same(answersTo(routed), [MessageType.report])
})

t.test('a report of more replicas than fit into a frame arrives whole', async (t) => {
  const server = new Server('w', [''])
  for (let number = 0; number < 5_000; number++) {
    const replica = `${'long'.repeat(15)}${number}@0`
    server.partition().merge({ partition: '', replica, from: 0, to: 3, horizon: 3, repair: false, cells: [] })
  }
  const heard: number[] = []
  const { peer, sent } = recorded('asker')
  const peerQueries = new PeerQueries({
    serverId: 'w',
    partitions: server.partitions,
    acknowledgements: new Acknowledgements(() => true),
    peers: new Map(),
    digestHeard: (_server, { partitions }) => void heard.push(partitions[0]!.rows.length),
    ownWritesLost: () => undefined,
    uniform: () => 0,
    linkTo: () => peer.link,
    holders: () => [],
    awaitedReports: () => [],
  })
  const asker = {
    server: 'asker',
    link: { ...peer.link, sendBulk: (bytes: Uint8Array) => sent.push(decodeTuple(bytes)) > 0 },
  }
  peerQueries.onReportRequest(asker, [MessageType.reportRequest, 0, '', 0])
  peerQueries.onReport(asker, sent[0]!)
  t.same(heard, [server.partition().replicas().length])
})

t.test('a hash of the checksums is answered only if it differs', async (t) => {
  const server = new Server('a', [''])
  server.write('stone')
  const { peer, sent } = recorded('b')
  const { checksums } = server.replicator
  peer.setVector('', [])
  checksums.sendHash(peer)
  const hash = sent.pop()!
  checksums.onHash(peer, hash)
  t.same(sent, [])
  server.partition().ownReplica.checksum += 1
  checksums.onHash(peer, hash)
  t.strictSame(
    sent.map(([type]) => type),
    [MessageType.checksums],
  )
})

t.test('the first load of a large mesh', async (t) => {
  const digestOf = (replicas: number): DigestMessage => {
    const rows = Array.from({ length: replicas }, (_, at) => ({
      replica: `s${at}@1`,
      sequence: 1,
      horizon: 1,
    }))
    return {
      partitions: [{ partition: '', rows }],
      received: 0,
      afterGap: false,
      wantsReply: false,
      more: false,
    }
  }
  const begun = () => {
    const partition = new Partition('')
    const load = new FirstLoad(new Map([['', partition]]), () => undefined)
    const [first, second] = [recorded('first').peer, recorded('second').peer]
    for (const peer of [first, second]) load.linkUp(peer)
    return { partition, load, first, second }
  }
  type Begun = ReturnType<typeof begun>
  const isWithheldAfter = (act: (parts: Begun) => void) => {
    const parts = begun()
    act(parts)
    return parts.load.withholds(parts.second)
  }
  const merging = (replicas: number) => (parts: Begun) => {
    parts.load.onDigest(parts.first, digestOf(40))
    for (let at = 0; at < replicas; at++) parts.partition.states.of(`s${at}@1`).known = 1
    parts.load.merged()
  }
  const ticking = (rounds: number) => (parts: Begun) => {
    for (let round = 0; round < rounds; round++) parts.load.tick()
  }
  t.same([merging(39), merging(40)].map(isWithheldAfter), [true, false], 'ends with the last replica')
  t.same([ticking(2), ticking(3)].map(isWithheldAfter), [true, false], 'ends if the first peer is stuck')
  t.notOk(
    isWithheldAfter(({ first, load }) => load.linkDown(first)),
    'ends with the link',
  )
  t.notOk(
    isWithheldAfter(({ load, second }) => load.onDigest(second, digestOf(3))),
    'does not delay a small mesh',
  )
})

function hubOf(core: Peer, canStore = () => true) {
  const detector = { intervalMs: 1_000, suspectPhi: 3, deadPhi: 8, acceptablePauseMs: 1_000 }
  const membership = new Membership('hub@1', 1, detector, () => undefined)
  core.stance = { tier: 'core', ask: 'relay' }
  const heartbeats = new Heartbeats({
    peers: new Map([[core.server, core]]),
    membership,
    silence: new SilentLinks(3),
    place: () => ({ tier: 'core', relays: new Set(), feeder: undefined }),
    isFormer: () => false,
    groupAdvertisement: () => ({
      groupId: '',
      members: undefined,
      isLed: false,
      isFounding: false,
      ended: [],
      renamesAt: 0,
      retirementsAt: 0,
    }),
    timeMs: () => 0,
    canStore,
  })
  return { heartbeats, membership }
}

const signOf = (server: string, starts = 1) => ({ server, replica: `${server}@1`, starts, beat: 1 })

t.test('the news of a link carries only the sign of the newly linked server', async (t) => {
  const { peer, sent } = recorded('core')
  const { heartbeats, membership } = hubOf(peer)
  for (const server of ['old', 'new']) membership.hear(signOf(server), 0, server)
  heartbeats.send([peer], new Set(['new']))
  heartbeats.send([peer])
  t.same(
    sent.map((tuple) => heartbeatFromTuple(tuple).signs.map(({ server }) => server)),
    [
      ['hub', 'new'],
      ['hub', 'old', 'new'],
    ],
  )
})

t.test('a late leave concerns the run that sent it, and not the newest one', async (t) => {
  const { peer, sent } = recorded('core')
  const { heartbeats, membership } = hubOf(peer)
  const leave = (starts: number) =>
    heartbeats.onLeave(Object.assign(recorded('edge').peer, { sign: signOf('edge', starts) }), 0)
  membership.hear(signOf('edge', 2), 0, 'core')
  leave(1)
  t.equal(membership.status('edge'), 'alive')
  t.same(sent, [[MessageType.verdicts, false, [['edge@1', 1, 3]]]])
  leave(2)
  t.equal(membership.status('edge'), 'left')
})

t.test('a hub says that it is stalled once its journal has taken nothing for three heartbeats', async (t) => {
  const { peer, sent } = recorded('core')
  const hasRoom = [false, false, false, true]
  const { heartbeats } = hubOf(peer, () => hasRoom.shift()!)
  while (hasRoom.length > 0) {
    heartbeats.tick(0)
    heartbeats.send([peer])
  }
  t.same(
    sent.map((tuple) => heartbeatFromTuple(tuple).stance?.isStalled),
    [false, false, true, false],
  )
})
