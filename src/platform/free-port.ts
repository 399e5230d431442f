import { randomInt } from 'node:crypto'
import { createSocket, type Socket } from 'node:dgram'
import { createServer } from 'node:net'

const HOST = '127.0.0.1'
/** Linux, macOS and Windows give outgoing connections higher ports, unless an operator has changed that. */
const FIRST_PORT = 20_000
const END_PORT = 32_768
const MAX_TRIES = 1000

/**
 * A TCP port of the loopback address for a server that may be killed and started again. No outgoing connection takes it
 * in between. No other caller on this machine gets it while this process lives: a UDP socket holds the same number.
 */
export async function freePort(): Promise<number> {
  for (let tries = 0; tries < MAX_TRIES; tries++) {
    const port = randomInt(FIRST_PORT, END_PORT)
    const reservation = createSocket('udp4').unref()
    if ((await binds(reservation, port, HOST)) && (await canListen(port))) return port
    reservation.close()
  }
  throw new Error(`no port of ${HOST} between ${FIRST_PORT} and ${END_PORT} is free`)
}

/** Whether nobody has that UDP port just now. Default `host`: all addresses of this machine. */
export async function isUdpPortFree(port: number, host?: string): Promise<boolean> {
  const socket = createSocket('udp4')
  const isFree = await binds(socket, port, host)
  await new Promise<void>((resolve) => socket.close(resolve))
  return isFree
}

function binds(socket: Socket, port: number, host: string | undefined): Promise<boolean> {
  return new Promise((resolve) => {
    socket.on('error', () => resolve(false))
    socket.bind(port, host, () => resolve(true))
  })
}

function canListen(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy())
    server.once('error', () => resolve(false))
    server.listen(port, HOST, () => server.close(() => resolve(true)))
  })
}
