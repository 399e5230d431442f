import { useEffect, useState } from 'preact/hooks'
import type { Given } from '../dist/src/admin/routes.js'

export type { Given }

const TOKEN_KEY = 'silo-mesh token'
const ANSWER_MS = 8_000
/** These routes may have to read whole ledgers or all storages. */
const LONG_READS = /^v1\/(ledger|player|supply)/
const LONG_ANSWER_MS = 120_000
/** An answer is followed by a pause at least this many times as long, so that an open page costs a server little. */
const REST = 5

export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>

export interface Polled<Answer> {
  readonly answer?: Answer | undefined
  readonly problem?: string | undefined
}

/** The token comes in the fragment, which no request carries, and leaves the address bar at once. */
export function takeToken(): string | null {
  const given = new URLSearchParams(location.hash.slice(1)).get('token')
  if (given) {
    sessionStorage.setItem(TOKEN_KEY, given)
    history.replaceState(null, '', location.pathname)
  }
  return sessionStorage.getItem(TOKEN_KEY)
}

export function queryText(query: Query): string {
  const given = Object.entries(query).filter(
    ([, value]) => value !== undefined && value !== null && value !== '',
  )
  return new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString()
}

/** Asks again `everyMs` after each answer, or later after a long read. A hidden tab asks nothing. */
export function usePoll<Answer>(path: string, query: Query, everyMs: number): Polled<Answer> {
  const url = `v1/${path}?${queryText(query)}`
  const [polled, setPolled] = useState<Polled<Answer>>({})
  useEffect(() => {
    const ended = new AbortController()
    let timer: number | undefined
    const poll = async () => {
      const startMs = performance.now()
      const next = document.hidden ? undefined : await request<Answer>(url, ended.signal)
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
  }, [url, everyMs])
  return polled
}

export async function request<Answer>(
  url: string,
  ended = new AbortController().signal,
): Promise<Polled<Answer>> {
  try {
    const response = await fetch(url, {
      headers: { authorization: `Bearer ${sessionStorage.getItem(TOKEN_KEY)}` },
      signal: AbortSignal.any([
        ended,
        AbortSignal.timeout(LONG_READS.test(url) ? LONG_ANSWER_MS : ANSWER_MS),
      ]),
    })
    const body = await response.json()
    return response.ok ? { answer: body } : { problem: body.message }
  } catch {
    return { problem: 'The server does not answer. This page keeps trying.' }
  }
}
