import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { readPlace } from './address.js'

/** The browser keeps the token for all tabs of this server's page, so that no link needs to carry it. */
const TOKEN_KEY = 'silo-mesh token'
/** The view that a tab could not show for lack of a token. */
const WANTED_KEY = 'silo-mesh view'
/** An unused token is dropped, since another server or program may later answer at the same address, as through a forwarded port. */
const KEPT_MS = 12 * 60 * 60 * 1000

export function keptToken(): string | null {
  const [untilMs, token] = localStorage.getItem(TOKEN_KEY)?.split(' ') ?? []
  if (token === undefined || !(Number(untilMs) > Date.now())) {
    localStorage.removeItem(TOKEN_KEY)
    return null
  }
  return token
}

/** The server has accepted that token. */
export function renewToken(accepted: string | null): void {
  if (accepted !== null && keptToken() === accepted) store(accepted)
}

function store(token: string): void {
  localStorage.setItem(TOKEN_KEY, `${Date.now() + KEPT_MS} ${token}`)
}

function keepToken(token: string | null): void {
  if (token === null) localStorage.removeItem(TOKEN_KEY)
  else store(token)
  // Only the other tabs get this event from the browser.
  dispatchEvent(new Event('storage'))
}

/** The server has refused that token. Another tab may have brought a newer one meanwhile. */
export function dropToken(refused: string | null): void {
  if (keptToken() === refused) keepToken(null)
}

/** The token comes in the fragment, which no request carries, and leaves the address at once. */
export function takeToken(): void {
  const place = readPlace()
  const given = place.get('token')
  if (given === null) return
  place.delete('token')
  const view = place.size > 0 ? `#${place}` : sessionStorage.getItem(WANTED_KEY)
  history.replaceState(null, '', view || location.pathname)
  keepToken(given)
}

export function useHasToken(): boolean {
  const [hasToken, setHasToken] = useState(keptToken() !== null)
  useEffect(() => {
    const follow = () => setHasToken(keptToken() !== null)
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
  const submit = (event: Event) => {
    event.preventDefault()
    const [token] = /[\w-]+$/.exec(typed.trim()) ?? []
    if (token) keepToken(token)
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
        </section>
      </main>
    </>
  )
}
