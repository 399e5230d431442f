/** Every view, filter and page lives in the fragment of the address, so that it survives Back, a reload and being shared. */
import { useEffect, useState } from 'preact/hooks'

export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>

/** The fields that say which page a table shows end like this. */
export const PAGE_FIELD = 'page'

/** The field that the latest entry of the browser's history was made for. Typing on in it adds no further entry. */
let typedField: string | undefined
addEventListener('popstate', () => {
  typedField = undefined
})

export function queryText(query: Query): string {
  const given = Object.entries(query).filter(
    ([, value]) => value !== undefined && value !== null && value !== '',
  )
  return new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString()
}

export const link = (query: Query): string => `#${queryText(query)}`

export const readPlace = (): URLSearchParams => new URLSearchParams(location.hash.slice(1))

/** The present place, which renders the caller again when it changes. */
export function usePlace(): URLSearchParams {
  const [, setHash] = useState(location.hash)
  useEffect(() => {
    const follow = () => setHash(location.hash)
    follow()
    addEventListener('hashchange', follow)
    return () => removeEventListener('hashchange', follow)
  }, [])
  return readPlace()
}

/** These fields as a search, without the spaces that come along when a name is pasted. */
export function searchIn<Field extends string>(
  place: URLSearchParams,
  fields: readonly Field[],
): Record<Field, string> {
  const entries = fields.map((field) => [field, place.get(field)?.trim() ?? ''])
  return Object.fromEntries(entries)
}

/** Changes some fields, and keeps all others. */
export function change(fields: Query, typed?: string): void {
  const address = link({ ...Object.fromEntries(readPlace()), ...fields })
  if (address === location.hash) return
  if (typed !== undefined && typed === typedField) history.replaceState(null, '', address)
  else history.pushState(null, '', address)
  typedField = typed
  dispatchEvent(new Event('hashchange'))
}

/** Changes a filter, after which the tables begin on their first pages. */
export function changeFilter(fields: Query, typed?: string): void {
  const pages = [...readPlace().keys()].filter((field) => field.endsWith(PAGE_FIELD))
  change({ ...Object.fromEntries(pages.map((field) => [field, null])), ...fields }, typed)
}
