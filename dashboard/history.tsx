import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { type Given, usePoll } from './api.js'
import { count, Loaded, Name, Search, StorageLink, Table, time } from './parts.js'

type Entry = Given<'ledger_mesh'>['entries'][number]
type Line = Exclude<Entry, { type: 'gap' }>

const LIMIT = 100
const FIELDS = { by: 'Player', item: 'Item', storage: 'Storage' } as const
const SHORTFALLS = {
  unreachable: 'cannot be reached, so its lines are missing',
  silent: 'did not answer, so its lines are missing',
  'no-ledger': 'keeps no ledger',
  truncated: 'has more lines than fit into its answer',
} as const

export function HistoryView({ place }: { readonly place: URLSearchParams }): JSX.Element {
  const [filter, setFilter] = useState<Readonly<Record<string, string>>>(() =>
    Object.fromEntries(Object.keys(FIELDS).map((field) => [field, place.get(field) ?? ''])),
  )
  const query = { ...filter, loose: true, limit: LIMIT, timeout_ms: 2_000 }
  const polled = usePoll<Given<'ledger_mesh'>>('ledger/mesh', query, 3_000)
  const ofLine = (cell: (line: Line) => JSX.Element | string) => (entry: Entry) =>
    entry.type !== 'gap' && cell(entry)
  return (
    <section class="wide">
      <h2>
        History <span class="dim">the newest {LIMIT} lines of all servers</span>
      </h2>
      <div class="controls">
        {Object.entries(FIELDS).map(([field, label]) => (
          <Search
            key={field}
            label={label}
            value={filter[field]!}
            onChange={(text) => setFilter({ ...filter, [field]: text })}
          />
        ))}
      </div>
      <Loaded polled={polled}>
        {({ entries, servers }) => (
          <>
            {servers.map(
              ({ server_id, state }) =>
                state !== 'answered' && (
                  <p key={server_id} class="warning">
                    {server_id} {SHORTFALLS[state]}.
                  </p>
                ),
            )}
            <Table
              label="History"
              rows={entries.toReversed()}
              empty="No matching line on the servers that answered. Names must be complete, in any case."
              columns={[
                ['Time', ({ time_ms }) => time(time_ms)],
                ['Server', ({ server_id }) => server_id],
                ['Who', ofLine(({ by }) => <Name text={by} />)],
                ['What', describe],
                ['Amount', ofLine(({ amount }) => count(amount)), 'number'],
                ['Item', ofLine(({ item }) => <Name text={item} />)],
                ['Storage', ofLine((line) => <StorageLink {...line} />)],
              ]}
            />
          </>
        )}
      </Loaded>
    </section>
  )
}

function describe(entry: Entry): JSX.Element | string {
  if (entry.type === 'gap') return <span class="warning">lines are missing ({entry.reason})</span>
  const { code, kind, outcome, type } = entry
  return [type, kind === 'provisional' && kind, outcome !== 'durable' && outcome, code]
    .filter(Boolean)
    .join(', ')
}
