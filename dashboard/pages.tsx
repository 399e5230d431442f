import type { JSX } from 'preact'
import { change, PAGE_FIELD, usePlace } from './address.js'

/** The address holds the cursors of so many pages. From the oldest of them, the way back leads to the first page. */
const CURSORS_KEPT = 10

export interface Pages {
  /** Counted from 1. */
  readonly number: number
  readonly after: string | undefined
  readonly forward: (next: string) => void
  readonly back: () => void
}

/** The page that the address names for a table. A view with several tables gives each a name. */
export function usePages(table?: string): Pages {
  const field = table ? `${table}_${PAGE_FIELD}` : PAGE_FIELD
  const [first, ...cursors] = new URLSearchParams(usePlace().get(field) ?? '').keys()
  const number = (cursors.length > 0 && Number(first)) || 1
  const go = (to: number, kept: readonly string[]) => {
    const parts = [String(to), ...kept.slice(-CURSORS_KEPT)]
    change({ [field]: kept.length > 0 ? parts.map(encodeURIComponent).join('&') : null })
  }
  return {
    number,
    after: cursors.at(-1),
    forward: (next) => go(number + 1, [...cursors, next]),
    back: () => go(number - 1, cursors.slice(0, -1)),
  }
}

/** Pages through rows that the page already has. */
export function pageOf<Row>(all: readonly Row[], { number }: Pages, size: number) {
  const end = number * size
  return { rows: all.slice(end - size, end), next: end < all.length ? String(end) : null }
}

/** What an empty table says. An old address may name a page that no longer exists, which does not mean that there are no rows. */
export function emptyText({ number }: Pages, text: string): string {
  return number > 1 ? 'This page lies past the last one.' : text
}

/** The buttons are never really disabled, because that would drop the keyboard's focus on the last page. */
export function Pager(props: { readonly next: string | null; readonly pages: Pages }): JSX.Element | null {
  const { next } = props
  const { after, back, forward, number } = props.pages
  if (next === null && number === 1) return null
  const hasNext = next !== null && next !== after
  return (
    <div class="controls">
      <button type="button" aria-disabled={number === 1} onClick={back}>
        Previous
      </button>
      <button type="button" aria-disabled={!hasNext} onClick={() => hasNext && forward(next)}>
        Next
      </button>
      <p class="dim">Page {number}</p>
    </div>
  )
}
