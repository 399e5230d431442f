import type { ComponentChildren, JSX } from 'preact'
import { useState } from 'preact/hooks'
import { type Polled, type Query, queryText } from './api.js'

export const count = (value: string | number | bigint): string => BigInt(value).toLocaleString('en-US')

/** A time in the browser's zone with its offset, in a form that `--since` reads as the same moment. */
export function time(ms: number): string {
  const offsetMs = -new Date(ms).getTimezoneOffset() * 60_000
  const local = new Date(ms + offsetMs).toISOString().slice(0, 19).replace('T', ' ')
  return `${local} ${zoneOffset(ms)}`
}

/** The offset of the browser's zone at that time, like `-05:00`. */
export function zoneOffset(ms: number): string {
  const offsetMs = -new Date(ms).getTimezoneOffset() * 60_000
  return `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`
}

export const link = (query: Query): string => `#${queryText(query)}`

/** Text that players have chosen. Invisible characters are spelt out, and its direction cannot affect its neighbours. */
export function Name({ text }: { readonly text: string | null | undefined }): JSX.Element {
  const escaped = (found: string) => `\\u{${found.codePointAt(0)!.toString(16)}}`
  return <bdi>{text?.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, escaped)}</bdi>
}

/** Shows the commands in a message as code. */
export function Message({ text }: { readonly text: string }): JSX.Element {
  return (
    <>
      {text
        .split('`')
        .map((part, index) =>
          index % 2 === 1 ? <code key={index}>{part}</code> : <Name key={index} text={part} />,
        )}
    </>
  )
}

export function Player({ by }: { readonly by: string | null }): JSX.Element {
  return by === null ? <i>no name</i> : <Name text={by} />
}

export function StorageLink(place: {
  readonly storage: string
  readonly world?: string | null
}): JSX.Element {
  return (
    <a href={link({ view: 'storages', storage: place.storage, world: place.world })}>
      <Name text={place.world ? `${place.storage} (${place.world})` : place.storage} />
    </a>
  )
}

/** On a phone, a table with more columns shows each row as a block of labelled cells. */
const PHONE_COLUMNS = 2

export type Column<Row> = readonly [heading: string, cell: (row: Row) => ComponentChildren, kind?: 'number']

export function Table<Row>(props: {
  readonly label: string
  readonly rows: readonly Row[]
  readonly columns: readonly Column<Row>[]
  readonly empty: string
}): JSX.Element {
  const { columns, empty, label, rows } = props
  if (rows.length === 0) return <p class="dim">{empty}</p>
  return (
    <div class="scroll">
      <table aria-label={label} class={columns.length > PHONE_COLUMNS ? 'stacked' : undefined}>
        <thead>
          <tr>
            {columns.map(([heading, , kind]) => (
              <th key={heading} scope="col" class={kind}>
                {heading}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, index) => (
            <tr key={index}>
              {columns.map(([heading, cell, kind]) => (
                <td key={heading} class={kind} data-heading={heading}>
                  {cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  )
}

export function Loaded<Answer>(props: {
  readonly polled: Polled<Answer>
  readonly children: (answer: Answer) => ComponentChildren
}): JSX.Element {
  const { answer, problem } = props.polled
  if (answer !== undefined) return <>{props.children(answer)}</>
  return problem ? (
    <p class="failure">
      <Message text={problem} />
    </p>
  ) : (
    <p class="dim">Loading…</p>
  )
}

export function Search(props: {
  readonly label: string
  readonly value: string
  readonly onChange: (value: string) => void
}): JSX.Element {
  return (
    <label>
      {props.label}
      <input
        type="search"
        value={props.value}
        onInput={({ currentTarget }) => props.onChange(currentTarget.value)}
      />
    </label>
  )
}

export function Choice(props: {
  readonly label: string
  readonly options: Readonly<Record<string, string>>
  readonly value: string
  readonly onChange: (value: string) => void
}): JSX.Element {
  return (
    <label>
      {props.label}
      <select value={props.value} onChange={({ currentTarget }) => props.onChange(currentTarget.value)}>
        {Object.entries(props.options).map(([value, title]) => (
          <option key={value} value={value}>
            {title}
          </option>
        ))}
      </select>
    </label>
  )
}

/** Says what a table lacks. */
export function Warnings({ texts }: { readonly texts: readonly (string | false)[] }): JSX.Element {
  return (
    <>
      {texts.map(
        (text) =>
          text && (
            <p key={text} class="warning">
              <Name text={text} />
            </p>
          ),
      )}
    </>
  )
}

export interface Pages {
  readonly after: string | undefined
  readonly cursors: readonly string[]
  readonly go: (cursors: readonly string[]) => void
}

/** The cursors of the pages before this one, which are the way back. */
export function usePages(): Pages {
  const [cursors, go] = useState<readonly string[]>([])
  return { after: cursors.at(-1), cursors, go }
}

/** Pages through rows that the page already has. */
export function pageOf<Row>(all: readonly Row[], { cursors }: Pages, size: number) {
  const end = (cursors.length + 1) * size
  return { rows: all.slice(end - size, end), next: end < all.length ? String(end) : null }
}

/** The buttons are never really disabled, because that would drop the keyboard's focus on the last page. */
export function Pager({
  next,
  pages,
}: {
  readonly next: string | null
  readonly pages: Pages
}): JSX.Element | null {
  const { after, cursors, go } = pages
  if (next === null && cursors.length === 0) return null
  const hasNext = next !== null && next !== after
  return (
    <div class="controls">
      <button type="button" aria-disabled={cursors.length === 0} onClick={() => go(cursors.slice(0, -1))}>
        Previous
      </button>
      <button type="button" aria-disabled={!hasNext} onClick={() => hasNext && go([...cursors, next])}>
        Next
      </button>
      <p class="dim">Page {cursors.length + 1}</p>
    </div>
  )
}
