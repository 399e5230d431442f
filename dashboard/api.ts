import { useEffect, useState } from 'preact/hooks'
import type { Given } from '../dist/src/admin/routes.js'
import { type Query, queryText } from './address.js'
import { currentToken, dropToken, renewToken } from './token.js'

export type { Given }

const ANSWER_MS = 8_000
/** These routes may have to read whole ledgers, or all storages or anchors. */
const LONG_READS = /^v1\/(ledger|player|supply|storages\/[^/]*\?|[a-z-]*(anchor|transfer)-pages)/
const LONG_ANSWER_MS = 120_000
/** An answer is followed by a pause at least this many times as long, so that an open page costs a server little. */
const REST = 5

export interface Polled<Answer> {
  readonly answer?: Answer | undefined
  readonly problem?: string | undefined
  /** Set if the problem is that no answer has come. */
  readonly isSilent?: boolean
}

/** Asks again `everyMs` after each answer, or later after a long read. A hidden tab asks only if `hiddenMs` says how often. */
export function usePoll<Answer>(
  path: string,
  query: Query,
  everyMs: number,
  hiddenMs = Number.POSITIVE_INFINITY,
): Polled<Answer> {
  const url = `v1/${path}?${queryText(query)}`
  const [polled, setPolled] = useState<Polled<Answer>>({})
  useEffect(() => {
    const ended = new AbortController()
    let timer: number | undefined
    let askedMs: number | undefined
    const poll = async () => {
      const startMs = performance.now()
      const isDue =
        !document.hidden ||
        (askedMs === undefined ? Number.isFinite(hiddenMs) : startMs - askedMs >= hiddenMs)
      if (isDue) askedMs = startMs
      const next = !isDue ? undefined : await request<Answer>(url, ended.signal)
      if (ended.signal.aborted) return
      if (next) setPolled(next)
      const restMs = LONG_READS.test(url) && next?.answer ? REST * (performance.now() - startMs) : 0
      timer = window.setTimeout(poll, next ? Math.max(everyMs, restMs) : 250)
    }
    // The short delay keeps typing in a search field from starting a scan for every letter.
    timer = window.setTimeout(poll, 120)
    return () => {
      ended.abort()
      clearTimeout(timer)
    }
  }, [url, everyMs, hiddenMs])
  return polled
}

export async function request<Answer>(
  url: string,
  ended = new AbortController().signal,
): Promise<Polled<Answer>> {
  const token = currentToken()
  try {
    const response = await fetch(url, {
      headers: { authorization: `Bearer ${token}` },
      signal: AbortSignal.any([
        ended,
        AbortSignal.timeout(LONG_READS.test(url) ? LONG_ANSWER_MS : ANSWER_MS),
      ]),
    })
    if (response.status === 401) {
      dropToken(token)
      // An old link has brought that token, and the one from before may still be good.
      if (![null, token].includes(currentToken())) return await request(url, ended)
    }
    if (response.ok) renewToken(token)
    const body = await response.json()
    return response.ok ? { answer: body } : { problem: body.message }
  } catch {
    return { problem: 'The server does not answer. This page keeps trying.', isSilent: true }
  }
}
