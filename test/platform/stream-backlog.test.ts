import { EventEmitter } from 'node:events'
import SecretStream from '@hyperswarm/secret-stream'
import t from 'tap'
import { SwarmChannel } from '../../src/platform/hyperswarm/swarm-channel.js'
import { backlogOf, UNKNOWN_STREAMX } from '../../src/platform/stream-backlog.js'
import { SecureChannel } from '../../src/platform/websocket/secure-channel.js'

/** Stands for a socket, and for a stream of a version of streamx that has renamed its private state. */
class Connection extends EventEmitter {
  write = () => true
  pause() {}
  resume() {}
  terminate() {}
  destroy() {
    this.emit('close')
  }
}

t.test('the installed streamx counts the bytes that wait', async (t) => {
  const stream = new SecretStream(true, new Connection() as never)
  t.equal(backlogOf(stream), 0)
  stream.write(new Uint8Array(100))
  t.equal(backlogOf(stream), 100)
  stream.destroy()
})

t.test('a channel does not open on a streamx that keeps no such count', async (t) => {
  const reasons: string[] = []
  const outcome = {
    established: () => t.fail('opened'),
    failed: (reason: string) => void reasons.push(reason),
  }
  const keyPair = SecretStream.keyPair()
  const channels = [
    new SecureChannel(Connection as never, new Connection() as never, true, 'peer', keyPair, outcome),
    new SwarmChannel(new Connection() as never, true, outcome),
    new SwarmChannel(new Connection() as never, false, outcome),
  ]
  t.strictSame(reasons, Array(3).fill(UNKNOWN_STREAMX))
  t.strictSame(
    channels.map(({ bufferedBytes }) => bufferedBytes),
    [0, 0, 0],
  )
})
