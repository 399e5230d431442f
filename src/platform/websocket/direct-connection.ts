/**
 * Finds out whether a connection is direct. The dialler names both ends of its socket in the upgrade request, and the acceptor
 * confirms them if its own socket has the same. Any proxy, tunnel or address translation changes one of the four values.
 */

import type { ClientRequest, IncomingMessage } from 'node:http'
import { isIPv6, type Socket } from 'node:net'
import { contentHash } from '../../base/util/content-hash.js'

const ENDS_HEADER = 'silo-mesh-ends'
const DIRECT_HEADER = 'silo-mesh-direct'

/** Sends an upgrade request once its socket has connected, since only then does it have two ends. */
export function sendWithEnds(request: ClientRequest): void {
  request.once('socket', (socket: Socket) =>
    socket.once('connect', () => {
      request.setHeader(ENDS_HEADER, contentHash(`${localEnd(socket)} ${remoteEnd(socket)}`))
      request.end()
    }),
  )
}

/** Adds the confirmation to the headers of an upgrade's response, if it is due. */
export function confirmEnds(headers: string[], { headers: asked, socket }: IncomingMessage): void {
  if (asked[ENDS_HEADER] === contentHash(`${remoteEnd(socket)} ${localEnd(socket)}`))
    headers.push(`${DIRECT_HEADER}: 1`)
}

/** The acceptor's address in numbers, because a name may later lead to another machine. */
export function directAddressOf({ headers, socket }: IncomingMessage): string | undefined {
  return headers[DIRECT_HEADER] === undefined ? undefined : `ws://${remoteEnd(socket)}`
}

function localEnd({ localAddress, localPort }: Socket): string {
  return endOf(localAddress, localPort)
}

function remoteEnd({ remoteAddress, remotePort }: Socket): string {
  return endOf(remoteAddress, remotePort)
}

/** A dual-stack listener sees an IPv4 address in its mapped form. */
function endOf(address = '', port = 0): string {
  const host = address.replace(/^::ffff:(?=\d+\.)/, '')
  return `${isIPv6(host) ? `[${host}]` : host}:${port}`
}
