import type { JSX } from 'preact'
import { changeFilter, exactFieldsIn, searchIn } from './address.js'
import { HistoryLines, HistorySums } from './history-tables.js'
import { Choice, Search } from './parts.js'

const FIELDS = { by: 'Player', item: 'Item', storage: 'Storage', world: 'Its world' } as const
const ENDS = { since_ms: 'From', until_ms: 'Before' } as const
const PERIODS = { 'Last hour': 3_600_000, 'Last day': 86_400_000, 'Any time': undefined } as const
/** The keys of the sums list what they are kept apart by. */
const SHOWN = {
  lines: 'Single lines',
  by: 'Sums by player',
  item: 'Sums by item',
  storage: 'Sums by storage',
  'by,storage': 'Sums by player and storage',
} as const
const ORDERS = { deposits: 'Largest depositor first', withdrawals: 'Largest taker first' } as const

export function HistoryView({ place }: { readonly place: URLSearchParams }): JSX.Element {
  const filter = searchIn(place, Object.keys({ ...FIELDS, ...ENDS }))
  const search = { filter, exact: exactFieldsIn(place) }
  const order = place.get('order') === 'withdrawals' ? 'withdrawals' : 'deposits'
  const shown = Object.keys(SHOWN).find((name) => name === place.get('show')) ?? 'lines'
  // A new question gets a new table, which shows no answer to the old one.
  const key = JSON.stringify([search, shown, order])
  return (
    <section class="wide">
      <h2>
        History <span class="dim">of all servers</span>
      </h2>
      <div class="controls">
        {Object.entries(FIELDS).map(([field, label]) => (
          <Search key={field} label={label} field={field} />
        ))}
        <Choice label="Show" options={SHOWN} value={shown} field="show" />
        {shown !== 'lines' && <Choice label="Order" options={ORDERS} value={order} field="order" />}
      </div>
      <div class="controls">
        {Object.entries(ENDS).map(([field, label]) => (
          <label key={field} class="moment">
            {label}
            <input
              type="datetime-local"
              value={localText(filter[field]!)}
              onChange={({ currentTarget: { value } }) =>
                changeFilter({ [field]: value && new Date(value).getTime() }, field)
              }
            />
          </label>
        ))}
        <span class="dim">{Intl.DateTimeFormat().resolvedOptions().timeZone}</span>
        {Object.entries(PERIODS).map(([label, ms]) => (
          <button
            key={label}
            type="button"
            onClick={() => changeFilter({ since_ms: ms && Date.now() - ms, until_ms: null })}
          >
            {label}
          </button>
        ))}
      </div>
      {shown === 'lines' ? (
        <HistoryLines key={key} search={search} />
      ) : (
        <HistorySums key={key} search={search} groupBy={shown} order={order} />
      )}
    </section>
  )
}

/** A time as an input field holds it: in the browser's time zone, and to the minute. */
function localText(ms: string): string {
  const local = new Date(Number(ms) - new Date(Number(ms)).getTimezoneOffset() * 60_000)
  return ms === '' || Number.isNaN(local.getTime()) ? '' : local.toISOString().slice(0, 16)
}
