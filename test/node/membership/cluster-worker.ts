import { createRealNetwork } from '../../../src/platform/websocket/real-network.js'

const network = createRealNetwork()
const { address } = await network.listen({
  host: '127.0.0.1',
  port: 0,
  keyPair: network.keyPair(new Uint8Array(32)),
  handshakeTimeoutMs: 1_000,
  onChannel: () => undefined,
})
process.on('message', () => undefined)
process.send!(address)
