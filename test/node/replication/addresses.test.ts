import t from 'tap'
import { checkOptions, type MeshNodeOptions } from '../../../src/node/config/config.js'
import { MeshNode } from '../../../src/node/mesh-node.js'

const secret = new Uint8Array(32)
const listen = { host: '127.0.0.1', port: 0 }
const good: MeshNodeOptions = { clusterId: 'c', serverId: 's', secret, durability: 'memory' }

t.test('an address that nobody can dial is refused by name', async (t) => {
  const bad = [
    'ws://h:99999',
    'ws://h:0',
    'ws://a@b:1',
    'ws://[::1:7001',
    'ws://::1:7777',
    'ws://256.1.1.1:1',
    'h:1',
    'ws://h/mesh',
    'wss://h:0/mesh',
    'wss://h/mesh?key=1',
    'https://h',
  ]
  for (const address of bad) {
    const shown = address.replace('a@', '***@').replace('key=1', '***')
    const message = new RegExp(
      `${JSON.stringify(shown).replace(/[[\]?*]/g, '\\$&')} must look like ws://host:port`,
    )
    t.throws(() => checkOptions({ ...good, advertise: address }), { code: 'CONFIG_INVALID', message })
    t.throws(() => checkOptions({ ...good, peers: ['ws://h:1', address] }), {
      code: 'CONFIG_INVALID',
      message,
    })
  }
  const bySecureProxy = ['wss://h', 'wss://h/mesh/one', 'wss://[::1]:8443/', 'ws://ingress:80/mesh']
  for (const address of ['ws://h:1', 'ws://[::1]:7001', 'ws://127.0.0.1:65535/', ...bySecureProxy])
    t.ok(checkOptions({ ...good, listen, advertise: address, peers: [address] }))
})

t.test('a server that does not listen has no address for others', async (t) => {
  const { advertise, warnings } = checkOptions({ ...good, advertise: 'ws://h:1' })
  t.equal(advertise, undefined)
  t.match(warnings, [/^advertise has no effect/])
})

t.test('a server that listens on every interface says what others dial', async (t) => {
  for (const host of ['0.0.0.0', '::', '[::]']) {
    const wildcard = { ...good, listen: { host, port: 7001 } }
    t.match(checkOptions(wildcard).warnings, [/set advertise/])
    t.same(checkOptions({ ...wildcard, advertise: 'ws://h:7001' }).warnings, [])
  }
})

t.test('a server whose name is in use logs it, and its status says so', async (t) => {
  const first = await MeshNode.start({ ...good, listen })
  t.teardown(() => first.stop())
  const peer = await MeshNode.start({
    ...good,
    serverId: 'p',
    listen,
    peers: [first.address],
  })
  t.teardown(() => peer.stop())
  await peer.ready
  const second = await MeshNode.start({ ...good, peers: [peer.address] })
  t.teardown(() => second.stop())
  await t.rejects(second.ready, { code: 'LINK_REFUSED', reason: 'name-in-use' })
  t.match(second.status().nameRefused, /^p: ./)
  t.equal(first.status().nameRefused, undefined)
})
