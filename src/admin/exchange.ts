import { OverloadedError, SiloMeshError } from '../base/model/errors.js'
import { shellWord } from '../base/util/shell-word.js'
import {
  type ControlRequest,
  controlFailure,
  controlPath,
  lacksDirectory,
  requestControl,
} from '../platform/control-socket.js'
import { toDiskError } from '../platform/disk-errors.js'
import { VERSION } from '../version.js'
import { ControlProtocolError, NoNodeError } from './errors.js'

/** Longest line of a response that is read; a response that is no stream is one line. */
export const MAX_LINE_LENGTH = 4 * 1024 * 1024

export interface ResponseLine {
  /** HTTP status of the whole response. */
  readonly status: number
  readonly text: string
}

/**
 * One request to the running server of a data directory, and the lines of its response.
 * @throws NoNodeError, ControlProtocolError for what is not HTTP, OverloadedError when the time is up, DiskError
 */
export async function* exchange(dataDir: string, request: ControlRequest): AsyncGenerator<ResponseLine> {
  const path = controlPath(dataDir)
  if (path === undefined) throw noNode(dataDir)
  const late = `the node on ${dataDir} gave no answer within ${request.timeoutMs} ms`
  try {
    const response = await requestControl(path, request, () => new OverloadedError(late))
    for await (const text of linesOf(response)) yield { status: response.statusCode ?? 0, text }
  } catch (error) {
    throw meaningOf(error, dataDir, path)
  }
}

async function* linesOf(chunks: AsyncIterable<string>): AsyncGenerator<string> {
  let rest = ''
  for await (const chunk of chunks) {
    const [first, ...others] = chunk.split('\n')
    rest += first
    if (rest.length > MAX_LINE_LENGTH)
      throw new ControlProtocolError(
        `the running server sent a line of more than ${MAX_LINE_LENGTH} characters`,
      )
    for (const line of others) {
      yield rest
      rest = line
    }
  }
  if (rest !== '') yield rest
}

/** Translates a connection error into one that tells the caller what is wrong. */
function meaningOf(error: unknown, dataDir: string, path: string): Error {
  if (error instanceof SiloMeshError) return error
  const { code = '' } = error as NodeJS.ErrnoException
  if (code === 'ENOENT' || code === 'ECONNREFUSED') return noNode(dataDir, error)
  if (code === 'ECONNRESET' || code === 'EPIPE')
    return new NoNodeError(`the node on ${dataDir} has stopped or closed the connection`, { cause: error })
  if (code.startsWith('HPE_'))
    return new ControlProtocolError(
      `the process on the control socket of ${dataDir} does not answer over HTTP: stop it, and start the server with version ${VERSION}`,
      { cause: error },
    )
  return toDiskError('connect to', path, error)
}

function noNode(dataDir: string, cause?: unknown): NoNodeError {
  if (lacksDirectory(dataDir))
    return new NoNodeError(
      `no node runs on ${dataDir}, because that directory does not exist. Name the server's data directory with -d; a game keeps it in data/<server id> unless it sets another`,
      { cause },
    )
  const failure = controlFailure(dataDir)
  if (failure !== undefined)
    return new NoNodeError(
      `no node on ${dataDir} can be asked: its last start had no control socket (${failure})`,
      { cause },
    )
  const advice = `start its game, which needs startServer() or serveAdmin(), or if it has none, run \`silo-mesh up --data-dir ${shellWord(dataDir)}\``
  return new NoNodeError(`no node runs on ${dataDir}; ${advice}`, { cause })
}
