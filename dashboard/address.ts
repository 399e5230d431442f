/** Every view, filter and page lives in the fragment of the address, so that it survives Back, a reload and being shared. */
import { useEffect, useState } from 'preact/hooks'

export type Query = Readonly<Record<string, string | number | boolean | null | undefined>>

/** The fields that say which page a table shows end like this. */
export const PAGE_FIELD = 'page'

/** Lists the fields that a link has filled with an id. They match letter for letter, until somebody edits them. */
const EXACT_FIELD = 'exact'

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

/** The part of an address that searches for these ids, and for nothing that only resembles them. */
export function exactly(ids: Readonly<Record<string, string | null | undefined>>): Query {
  const given = Object.entries(ids).filter(([, id]) => id)
  return { ...Object.fromEntries(given), [EXACT_FIELD]: given.map(([field]) => field).join() }
}

export const exactFieldsIn = (place: URLSearchParams): string[] =>
  place
    .get(EXACT_FIELD)
    ?.split(',')
    .filter((field) => place.get(field)) ?? []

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

/** These fields as a search, without the spaces that come along when a name is pasted. An exact id keeps its own. */
export function searchIn<Field extends string>(
  place: URLSearchParams,
  fields: readonly Field[],
): Record<Field, string> {
  const exact = exactFieldsIn(place)
  const entries = fields.map((field) => {
    const text = place.get(field) ?? ''
    return [field, exact.includes(field) ? text : text.trim()]
  })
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
  const exact = exactFieldsIn(readPlace()).filter((field) => !(field in fields))
  change(
    { ...Object.fromEntries(pages.map((field) => [field, null])), [EXACT_FIELD]: exact.join(), ...fields },
    typed,
  )
}
