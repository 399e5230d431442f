import { STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import { ControlProtocolError } from './errors.js'
import { PROBLEM_TYPE, problemOf } from './problem.js'

interface ReadError extends Error {
  readonly code?: string
}

const STATUS: Readonly<Record<string, number>> = { HPE_HEADER_OVERFLOW: 431, ERR_HTTP_REQUEST_TIMEOUT: 408 }

/** Answers what is not HTTP, and closes the connection. */
export function answerUnreadable(error: ReadError, socket: Socket): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy()
    return
  }
  socket.end(httpAnswer(error))
}

function httpAnswer({ code = '', message }: ReadError): string {
  const status = STATUS[code] ?? 400
  const body = JSON.stringify(problemOf(new ControlProtocolError(message), status))
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    'connection: close',
    `content-type: ${PROBLEM_TYPE}`,
    `content-length: ${Buffer.byteLength(body)}`,
  ]
  return `${head.join('\r\n')}\r\n\r\n${body}`
}
