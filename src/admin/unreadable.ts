import { STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import { VERSION } from '../version.js'
import { ControlProtocolError } from './errors.js'
import { PROBLEM_TYPE, problemOf } from './problem.js'

interface ReadError extends Error {
  readonly code?: string
  /** Where reading failed; a Buffer, whatever the types of the library say. */
  readonly rawPacket?: unknown
}

const STATUS: Readonly<Record<string, number>> = { HPE_HEADER_OVERFLOW: 431, ERR_HTTP_REQUEST_TIMEOUT: 408 }
const OPENING_BRACE = 0x7b

/** Answers what is not HTTP, and closes the connection. */
export function answerUnreadable(error: ReadError, socket: Socket): void {
  if (error.code === 'ECONNRESET' || !socket.writable) {
    socket.destroy()
    return
  }
  const isOldProgram = Buffer.isBuffer(error.rawPacket) && error.rawPacket[0] === OPENING_BRACE
  socket.end(isOldProgram ? oldAnswer() : httpAnswer(error))
}

/** An error in the JSON lines protocol, which silo-mesh up to 0.1 speaks on this socket. */
function oldAnswer(): string {
  const message = `the running server is silo-mesh ${VERSION} and is asked over HTTP: use the program of its version`
  const { code, retryable, indeterminate } = problemOf(new ControlProtocolError(message))
  return `${JSON.stringify({ id: null, error: { code, message, retryable, indeterminate } })}\n`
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
