import type { ServerResponse } from 'node:http'
import type { Scheduler } from '../base/ports/environment.js'
import { armLimit } from '../base/util/deadline.js'
import type { Send } from './handler.js'
import { PROBLEM_TYPE, type Problem } from './problem.js'

/** A stream: one JSON value on a line. */
export const LINES_TYPE = 'application/x-ndjson'
/** A client that reads nothing for this long while output is pending is disconnected. */
const MAX_STALL_MS = 60_000

export interface LinesOptions {
  readonly scheduler: Scheduler
  readonly problemOf: (error: unknown) => Problem
  readonly produce: (send: Send<unknown>, signal: AbortSignal) => Promise<void>
}

/**
 * Writes what `produce` sends as lines. The head of the response leaves with the first line, so an error before it is
 * a response of its own; a later one is the last line, `{"problem": {…}}`. Each `send` waits until the connection can
 * take more, so a slow reader costs one line for each producer.
 */
export async function writeLines(
  response: ServerResponse,
  { scheduler, problemOf, produce }: LinesOptions,
): Promise<void> {
  const gone = new AbortController()
  response.once('close', () => gone.abort())
  const begin = (status: number, type: string) => {
    if (!response.headersSent) response.writeHead(status, { 'content-type': type })
  }
  const send: Send<unknown> = async (item) => {
    if (gone.signal.aborted) return
    begin(200, LINES_TYPE)
    if (!response.write(`${JSON.stringify(item)}\n`)) await drained(response, scheduler, gone.signal)
  }
  try {
    await produce(send, gone.signal)
    begin(200, LINES_TYPE)
    response.end()
  } catch (error) {
    const problem = problemOf(error)
    const line = JSON.stringify(response.headersSent ? { problem } : problem)
    begin(problem.status, PROBLEM_TYPE)
    response.end(`${line}\n`)
  }
}

function drained(response: ServerResponse, scheduler: Scheduler, gone: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      disarm()
      response.off('drain', done)
      resolve()
    }
    const disarm = armLimit(scheduler, { timeoutMs: MAX_STALL_MS, signal: gone }, (why) => {
      if (why === 'timeout') response.destroy()
      done()
    })
    response.once('drain', done)
  })
}
