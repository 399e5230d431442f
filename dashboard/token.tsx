import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { readPlace } from './address.js'

/** The browser keeps the token for all tabs of this server's page, so that no link needs to carry it. */
const TOKEN_KEY = 'silo-mesh token'
/** The view that a tab could not show for lack of a token. */
const WANTED_KEY = 'silo-mesh view'
/** An unused token is dropped, since another server or program may later answer at the same address, as through a forwarded port. */
const KEPT_MS = 12 * 60 * 60 * 1000

const REFUSED = 'This server has refused the token. It may be mistyped, revoked, or that of another server.'
const TOKEN_IN_ADDRESS = /[#&?]token=([\w-]+)/
/** Quotation marks or brackets may come along when a token is pasted. */
const TOKEN_ALONE = /^[^\w-]*([\w-]+)[^\w-]*$/

/** A token that this tab was given. It replaces the kept one only once the server has accepted it, since its link may be old. */
let offered: string | null = null
/** Whether the server has refused a token since it last accepted one. */
let wasRefused = false

/** The token that the next request carries. */
export function currentToken(): string | null {
  return offered ?? keptToken()
}

function keptToken(): string | null {
  const [untilMs, token] = localStorage.getItem(TOKEN_KEY)?.split(' ') ?? []
  if (token === undefined || !(Number(untilMs) > Date.now())) {
    localStorage.removeItem(TOKEN_KEY)
    return null
  }
  return token
}

/** The server has accepted that token. */
export function renewToken(accepted: string | null): void {
  if (accepted === null || currentToken() !== accepted) return
  localStorage.setItem(TOKEN_KEY, `${Date.now() + KEPT_MS} ${accepted}`)
  offered = null
  wasRefused = false
}

function offerToken(token: string): void {
  offered = token
  announceChange()
}

/** Only the other tabs get this event from the browser. */
function announceChange(): void {
  dispatchEvent(new Event('storage'))
}

/** The server has refused that token. Another tab may have brought a newer one meanwhile. */
export function dropToken(refused: string | null): void {
  if (offered === refused) offered = null
  if (keptToken() === refused) localStorage.removeItem(TOKEN_KEY)
  if (refused !== null) wasRefused = true
  announceChange()
}

/** The token comes in the fragment, which no request carries, and leaves the address at once. */
export function takeToken(): void {
  const place = readPlace()
  const given = place.get('token')
  if (given === null) return
  place.delete('token')
  const view = place.size > 0 ? `#${place}` : sessionStorage.getItem(WANTED_KEY)
  history.replaceState(null, '', view || location.pathname)
  const [, token] = TOKEN_ALONE.exec(given) ?? []
  if (token) offerToken(token)
  else dropToken(given)
}

export function useHasToken(): boolean {
  const [hasToken, setHasToken] = useState(currentToken() !== null)
  useEffect(() => {
    const follow = () => setHasToken(currentToken() !== null)
    follow()
    addEventListener('storage', follow)
    return () => removeEventListener('storage', follow)
  }, [])
  useEffect(() => {
    if (hasToken) sessionStorage.removeItem(WANTED_KEY)
    else sessionStorage.setItem(WANTED_KEY, location.hash)
  }, [hasToken, location.hash])
  return hasToken
}

export function TokenForm(): JSX.Element {
  const [typed, setTyped] = useState('')
  const [problem, setProblem] = useState(wasRefused ? REFUSED : undefined)
  const submit = (event: Event) => {
    event.preventDefault()
    const [, token] = TOKEN_IN_ADDRESS.exec(typed) ?? TOKEN_ALONE.exec(typed) ?? []
    if (token) offerToken(token)
    else setProblem('That is neither a token nor an address with one.')
  }
  return (
    <>
      <header>
        <h1>silo-mesh</h1>
      </header>
      <main>
        <section class="wide">
          <p>
            This page needs a token, and has none that this server accepts. Paste or open the address that{' '}
            <code>silo-mesh dashboard</code> prints for this server.
          </p>
          <form class="controls" onSubmit={submit}>
            <label>
              Address or token
              <input
                type="password"
                autocomplete="off"
                value={typed}
                onInput={({ currentTarget }) => setTyped(currentTarget.value)}
              />
            </label>
            <button type="submit">Open</button>
          </form>
          {problem && (
            <p class="failure" role="alert">
              {problem}
            </p>
          )}
        </section>
      </main>
    </>
  )
}
