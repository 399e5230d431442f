import { randomBytes } from 'node:crypto'
import { jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import t from 'tap'
import { NatsStream } from '../../../src/backends/nats/nats-stream.js'
import { MeshNode, type Storage } from '../../../src/index.js'
import { NatsBackend } from '../../../src/nats.js'
import { until } from '../../until.js'
import { checkEdit } from '../edited-by-hand.js'
import { certificateFor, outcomeOf, proxyWithoutServer, warningsOf } from '../tls.js'
import { PrivateNats, withoutNatsServer as skip } from './private-nats.js'

for (const comesBackEmpty of [false, true]) {
  const how = comesBackEmpty ? 'empty' : 'with its data'
  t.test(`a NATS that is killed and comes back ${how}`, { skip }, async (t) => {
    const nats = await PrivateNats.start(t)
    const secret = randomBytes(32)
    const nodes = await Promise.all(
      ['a', 'b'].map((serverId) => {
        const backend = new NatsBackend({ url: `nats://${nats.address}` })
        return MeshNode.start({ clusterId: 'my.mesh', serverId, secret, backend, syncIntervalMs: 100 })
      }),
    )
    t.teardown(() => Promise.all(nodes.map((node) => node.stop())))
    const [a, b] = nodes.map((node) => node.storage('vault')) as [Storage, Storage]
    const both = (quantity: bigint) => () => [a, b].every((vault) => vault.quantity('stone') === quantity)
    a.deposit('stone', 10)
    b.deposit('stone', 1)
    await until(both(11n))
    await nodes[0]!.locks.executeAtomic('door', async () => undefined)
    await nats.kill()
    a.deposit('stone', 20)
    b.deposit('stone', 2)
    t.equal(a.tryWithdraw('stone', 30)?.kind, 'backed', 'withdrawals within rights go on')
    if (comesBackEmpty) nats.empty()
    await nats.start()
    await until(both(3n))
    await nodes[1]!.locks.executeAtomic('door', async () => undefined)
  })
}

t.test('what NATS cannot do, and what nobody meant, is refused', { skip }, async (t) => {
  const options = { clusterId: 'test', serverId: 'a', onNews: () => undefined }
  const connectTo = (address: string) => new NatsBackend({ url: `nats://${address}` }).connect(options)
  await t.rejects(connectTo('127.0.0.1:1'))
  const small = await PrivateNats.start(t)
  const before = await connectTo(small.address)
  await small.kill()
  await t.rejects(before.cells.positions(''), 'a session ends with its connection')
  await t.rejects(before.messages.receive())
  t.throws(() => new NatsBackend({ host: 'x' } as never), { code: 'INVALID_ARGUMENT' })
  t.throws(() => new NatsBackend({ prefix: 'a.b' }), { code: 'CONFIG_INVALID' })
  t.throws(() => new NatsBackend({ replicas: 2 }), { code: 'CONFIG_INVALID' })
})

t.test('a NATS that cannot be used says why', { skip }, async (t) => {
  const options = { clusterId: 'test', serverId: 'a', onNews: () => undefined }
  const nats = await PrivateNats.start(t)
  await nats.restart(['--user', 'silo', '--pass', 'right'])
  const url = `nats://silo@${nats.address}`
  const connected = async (password: string) => new NatsBackend({ url, password }).connect(options)
  await t.rejects(connected('wrong'), { code: 'BACKEND_LOGIN' })
  await (await connected('right')).close()
  await nats.restart([], false)
  await t.rejects(connected('right'), { code: 'BACKEND_REFUSED', message: /start nats-server with -js/ })
})

t.test('pieces that somebody removed by hand come back from the servers', { skip }, async (t) => {
  const nats = await PrivateNats.start(t)
  const session = await new NatsBackend({ url: `nats://${nats.address}` }).connect({
    clusterId: 'test',
    serverId: 'a',
    onNews: () => undefined,
  })
  t.teardown(() => session.close())
  const piece = { partition: '', replica: 'a@1', from: 0, to: 2, bytes: new Uint8Array([1]) }
  t.ok(await session.cells.offer([piece]))
  const connection = await connect({ servers: nats.address })
  t.teardown(() => connection.close())
  const { streams } = await jetstreamManager(connection)
  await streams.deleteMessage('silo-_test-cells', 1)
  t.same(await session.cells.read({ partition: '', replica: 'a@1', after: 0, maxBytes: 100 }), [])
  t.same(await session.cells.positions(''), [], 'so its owner offers everything again')
  t.ok(await session.cells.offer([piece]))
  t.equal((await session.cells.read({ partition: '', replica: 'a@1', after: 0, maxBytes: 100 })).length, 1)
})

t.test('the log refuses to lose one message, and gets back a purged beginning', { skip }, async (t) => {
  const nats = await PrivateNats.start(t)
  const open = () => new NatsBackend({ url: `nats://${nats.address}` })
  await checkEdit(t, open, async () => {
    const connection = await connect({ servers: nats.address })
    t.teardown(() => connection.close())
    const { streams } = await jetstreamManager(connection)
    await t.rejects(streams.deleteMessage('silo-_test-keys', 2), /not permitted/)
    t.match(await streams.purge('silo-_test-keys', { seq: 3 }), { purged: 2 })
  })
})

t.test('replaced pieces leave the stream, also behind one that never changes', { skip }, async (t) => {
  const nats = await PrivateNats.start(t)
  const who = { clusterId: 'test', serverId: 'a', onNews: () => undefined }
  const session = await new NatsBackend({ url: `nats://${nats.address}` }).connect(who)
  const connection = await connect({ servers: nats.address })
  t.teardown(() => Promise.all([session.close(), connection.close()]))
  const piece = (from: number, to: number) => ({
    partition: '',
    replica: 'a@1',
    from,
    to,
    bytes: Uint8Array.of(1),
  })
  for (let to = 1; to <= 20; to++) await session.cells.offer([piece(to - 1, to)])
  await session.cells.offer([piece(1, 20)])
  const { state } = await (await jetstreamManager(connection)).streams.info('silo-_test-cells')
  t.equal(state.messages, 3, 'two pieces and their table')
})

t.test('sessions that create the streams at the same time can all use them', { skip }, async (t) => {
  const nats = await PrivateNats.start(t)
  const backend = new NatsBackend({ url: `nats://${nats.address}` })
  for (let round = 0; round < 60; round++) {
    const stored = await Promise.all(
      Array.from({ length: 8 }, async (_, server) => {
        const who = { clusterId: `c${round}`, serverId: `s${server}`, onNews: () => undefined }
        const session = await backend.connect(who)
        await session.cells.positions('')
        const count = await session.keys.append({ after: 0, commands: [Uint8Array.of(server)] })
        await session.keys.read({ from: 1, maxBytes: 1 })
        await session.close()
        return count
      }),
    )
    t.equal(stored.filter(Boolean).length, 1)
  }
})

t.test('a session never answers from its copy of a stream that was made again', { skip }, async (t) => {
  const nats = await PrivateNats.start(t)
  const connection = await connect({ servers: nats.address })
  t.teardown(() => connection.close())
  const { streams } = await jetstreamManager(connection)
  const sessionWith = async (...commands: number[]) => {
    await streams.delete('silo-_test-keys').catch(() => undefined)
    const who = { clusterId: 'test', serverId: 'a', onNews: () => undefined }
    const session = await new NatsBackend({ url: `nats://${nats.address}` }).connect(who)
    t.teardown(() => session.close())
    for (const [after, command] of commands.entries())
      await session.keys.append({ after, commands: [Uint8Array.of(command)] })
    return session
  }
  const { keys } = await sessionWith(1)
  const read = async () => (await keys.read({ from: 1, maxBytes: 100 })).commands.map((bytes) => bytes[0])
  t.same(await read(), [1])
  await sessionWith(2)
  t.same(await read(), [2], 'the same sequence holds another message')
  await sessionWith()
  await t.rejects(read(), /has lost messages/)
})

t.test('TLS and replicas are what the settings say, or the reason is given', { skip }, async (t) => {
  const nats = await PrivateNats.start(t)
  const url = `tls://${nats.address}`
  t.equal(await outcomeOf(new NatsBackend({ url })), 'BACKEND_TLS', 'a server without TLS')
  const plain = `nats://${nats.address}`
  t.equal(await outcomeOf(new NatsBackend({ url: plain, replicas: 3 })), 'BACKEND_REFUSED')
  t.same(await warningsOf(new NatsBackend({ url: plain })), [])
  t.match(await warningsOf(new NatsBackend({ url: plain, replicas: 3 })), [/the streams exist with 1/])
  for (const [name, outcome] of [
    ['IP:127.0.0.1', 'connects'],
    ['DNS:localhost', 'BACKEND_TLS'],
  ] as const) {
    const { ca, certFile, keyFile } = certificateFor(t, name)
    await nats.restart(['--tls', '--tlscert', certFile, '--tlskey', keyFile])
    t.equal(await outcomeOf(new NatsBackend({ url, options: { tls: { ca } } })), outcome, name)
    t.equal(await outcomeOf(new NatsBackend({ url })), 'BACKEND_TLS', 'an unknown authority')
  }
  t.equal(await outcomeOf(new NatsBackend({ url: `tls://127.0.0.1:${await proxyWithoutServer(t)}` })), 'away')
})

t.test('both codes of a failed comparison mean that another server was first', async (t) => {
  for (const code of [10071, 10164]) {
    const client = {
      publish: () => Promise.reject(Object.assign(new Error('wrong last sequence'), { code })),
    }
    const stream = new NatsStream('keys', client as never, undefined as never)
    t.equal(await stream.publishAfter('keys', Uint8Array.of(1), { lastSequence: 1 }), undefined)
  }
})
