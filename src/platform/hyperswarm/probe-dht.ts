import { createSocket } from 'node:dgram'
import { DhtAddressError } from '../../base/model/errors.js'

/** First bytes of requests and answers in dht-rpc, the protocol under hyperdht. */
const REQUEST = 0x03
const RESPONSE = 0x13
const INTERNAL_FLAG = 4
const PING = 0
const PING_BYTES = 11
const ATTEMPTS = 3
const ATTEMPT_MS = 400

/**
 * Asks each address (`host:port`) for a sign of a DHT node, and gives the number of those that answer. Silence is no error:
 * the node may be down for now.
 * @throws DhtAddressError for one at which something else answers
 */
export async function checkDhtAddresses(addresses: readonly string[]): Promise<number> {
  const answers = await Promise.all(addresses.map(ask))
  const wrong = answers.indexOf('other')
  if (wrong >= 0) throw new DhtAddressError(addresses[wrong]!)
  return answers.filter((answer) => answer === 'node').length
}

/** `host:port`, as the options check it. */
export function hostAndPort(address: string): { host: string; port: number } {
  const colon = address.lastIndexOf(':')
  return { host: address.slice(0, colon), port: Number(address.slice(colon + 1)) }
}

function ask(address: string): Promise<'node' | 'other' | 'silent'> {
  const { host, port } = hostAndPort(address)
  return new Promise((resolve) => {
    const socket = createSocket('udp4')
    let attempts = 0
    const end = (answer: 'node' | 'other' | 'silent') => {
      clearInterval(timer)
      socket.close()
      resolve(answer)
    }
    const send = () => {
      attempts += 1
      if (attempts > ATTEMPTS) end('silent')
      else socket.send(pingRequest(attempts), port, host, () => undefined)
    }
    const timer = setInterval(send, ATTEMPT_MS)
    socket.on('error', () => end('silent'))
    socket.on('message', (reply) => {
      const isReply = reply.length >= PING_BYTES - 1 && reply[0] === RESPONSE
      const number = isReply ? reply.readUInt16LE(2) : 0
      end(number >= 1 && number <= attempts ? 'node' : 'other')
    })
    send()
  })
}

function pingRequest(number: number): Buffer {
  const request = Buffer.alloc(PING_BYTES)
  request[0] = REQUEST
  request[1] = INTERNAL_FLAG
  request.writeUInt16LE(number, 2)
  // Six bytes say where it goes to; nobody reads them in a ping.
  request[PING_BYTES - 1] = PING
  return request
}
