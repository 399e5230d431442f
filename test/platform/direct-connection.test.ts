import t from 'tap'
import type { Channel } from '../../src/base/ports/environment.js'
import { Lane, LinkProxy } from '../../src/platform/link-proxy.js'
import { createRealNetwork } from '../../src/platform/websocket/real-network.js'

const network = createRealNetwork()
const common = { keyPair: network.keyPair(new Uint8Array(32)), handshakeTimeoutMs: 60_000 }

function hangUp(channel: Channel): string | undefined {
  channel.setHandler({ message: () => undefined, drain: () => undefined, closed: () => undefined })
  channel.close('done')
  return channel.directAddress
}

t.test('only a connection without a proxy is direct, and a closed port refuses', async (t) => {
  const listener = await network.listen({ ...common, host: '127.0.0.1', port: 0, onChannel: hangUp })
  const { address } = listener
  const { port } = new URL(address)
  const proxy = await LinkProxy.open(new Lane(), new Lane(), () => Number(port))
  t.teardown(() => proxy.close())
  t.equal(hangUp(await network.dial({ ...common, address })), address)
  t.equal(hangUp(await network.dial({ ...common, address: `ws://localhost:${port}` })), address)
  t.equal(hangUp(await network.dial({ ...common, address: proxy.address })), undefined)

  await listener.close()
  await t.rejects(network.dial({ ...common, address }), { code: 'DIAL_FAILED', isRefused: true })
  await t.rejects(network.dial({ ...common, address: proxy.address }), {
    code: 'DIAL_FAILED',
    isRefused: false,
  })
})
