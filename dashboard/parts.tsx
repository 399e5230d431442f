import type { ComponentChildren, JSX } from 'preact'
import { changeFilter, exactFieldsIn, exactly, link, usePlace } from './address.js'
import type { Polled } from './api.js'

export const count = (value: string | number | bigint): string => BigInt(value).toLocaleString('en-US')

/** A time in the browser's zone with its offset, in a form that `--since` reads as the same moment. */
export function time(ms: number): string {
  const offsetMs = -new Date(ms).getTimezoneOffset() * 60_000
  const local = new Date(ms + offsetMs).toISOString().slice(0, 19).replace('T', ' ')
  return `${local} ${zoneOffset(ms)}`
}

/** A time in a table, which a long name in another column must not break up. */
export function Time({ ms }: { readonly ms: number }): JSX.Element {
  return <span class="whole">{time(ms)}</span>
}

/** The offset of the browser's zone at that time, like `-05:00`. */
export function zoneOffset(ms: number): string {
  const offsetMs = -new Date(ms).getTimezoneOffset() * 60_000
  return `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`
}

/** An emoji is matched whole, because the joiners and tags within one are not invisible. The compiler's target lacks the flag. */
// biome-ignore lint/complexity/useRegexLiterals: see above
const EMOJI_OR_INVISIBLE = new RegExp('(\\p{RGI_Emoji})|[\\p{Cc}\\p{Cf}\\p{Zl}\\p{Zp}]', 'gv')
const PLAYER_PREFIX = 'player:'
/** A word with more characters may be broken anywhere. */
const LONG_WORD = 32

/** Text that players have chosen. Invisible characters are spelt out, and its direction cannot affect its neighbours. */
export function Name({ text }: { readonly text: string | null | undefined }): JSX.Element {
  const escaped = (found: string, emoji: string | undefined) =>
    emoji ?? `\\u{${found.codePointAt(0)!.toString(16)}}`
  const isLong = text?.split(' ').some((word) => word.length > LONG_WORD)
  return <bdi class={isLong ? 'long' : undefined}>{text?.replace(EMOJI_OR_INVISIBLE, escaped)}</bdi>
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

/** The id of the player that an actor or a scope stands for, if it is one. */
export const playerIn = (name: string): string | undefined =>
  name.startsWith(PLAYER_PREFIX) ? name.slice(PLAYER_PREFIX.length) : undefined

/** Leads to a player's page, or to the history of any other actor. */
export function ActorLink({ by }: { readonly by: string }): JSX.Element {
  const player = playerIn(by)
  return (
    <a href={link(player ? { view: 'player', player } : { view: 'history', ...exactly({ by }) })}>
      <Name text={by} />
    </a>
  )
}

export function ActorLinks({ names }: { readonly names: readonly string[] }): JSX.Element {
  return (
    <>
      {names.map((by, index) => (
        <span key={by}>
          {index > 0 && ', '}
          <ActorLink by={by} />
        </span>
      ))}
    </>
  )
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
}): JSX.Element | null {
  const { columns, empty, label, rows } = props
  if (rows.length === 0) return empty === '' ? null : <p class="dim">{empty}</p>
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
  /** Introduces the problem, if the server reports one. */
  readonly failure?: string
  readonly children: (answer: Answer) => ComponentChildren
}): JSX.Element {
  const { answer, isSilent, problem } = props.polled
  if (answer !== undefined) return <>{props.children(answer)}</>
  return problem ? (
    <p class="failure">
      <Message text={props.failure && !isSilent ? `${props.failure}: ${problem}` : problem} />
    </p>
  ) : (
    <p class="dim">Loading…</p>
  )
}

/** Edits one field of the address. */
export function Search({ field, label }: { readonly field: string; readonly label: string }): JSX.Element {
  const place = usePlace()
  return (
    <label>
      {exactFieldsIn(place).includes(field) ? `${label} (exactly)` : label}
      <input
        type="search"
        value={place.get(field) ?? ''}
        onInput={({ currentTarget }) => changeFilter({ [field]: currentTarget.value }, field)}
      />
    </label>
  )
}

export function Choice(props: {
  readonly label: string
  readonly options: Readonly<Record<string, string>>
  readonly field: string
  readonly value: string
}): JSX.Element {
  return (
    <label>
      {props.label}
      <select
        value={props.value}
        onChange={({ currentTarget }) => changeFilter({ [props.field]: currentTarget.value })}
      >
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
