import type { JSX } from 'preact'
import { exactly, link, type Query, searchIn } from './address.js'
import { type Given, usePoll } from './api.js'
import { Amount } from './items.js'
import { Choice, count, Loaded, Name, Player, Search, StorageLink, Table, time, Warnings } from './parts.js'

type Item = Given<'supply'>['items'][number]
type Period = keyof typeof PERIODS_MS

const LIMIT = 50
const PERIODS_MS = { hour: 3_600_000, day: 86_400_000 } as const
const ORDERS = { hour: 'Growth in the last hour', day: 'Growth in the last day', total: 'Total' } as const

export function SupplyView({ place }: { readonly place: URLSearchParams }): JSX.Element {
  const { search } = searchIn(place, ['search'])
  const sort = Object.keys(ORDERS).find((name) => name === place.get('sort')) ?? 'hour'
  const item = place.get('item')
  return (
    <section class="wide">
      <h2>
        Supply <span class="dim">of each item, with all its variants</span>
      </h2>
      <div class="controls">
        {item === null && <Search label="Search items" field="search" />}
        <Choice label="Order" options={ORDERS} value={sort} field="sort" />
      </div>
      <Supply
        key={`${sort} ${search} ${item}`}
        query={{ item, search, sort, limit: LIMIT }}
        period={sort === 'day' ? 'day' : 'hour'}
      />
    </section>
  )
}

function Supply({ period, query }: { readonly query: Query; readonly period: Period }): JSX.Element {
  // Summing the ledgers can take much longer than the totals, which therefore do not wait for it.
  const totals = usePoll<Given<'supply'>>('supply', query, 3_000)
  const whole = usePoll<Given<'supply'>>(
    'supply',
    { ...query, depositors: period, timeout_ms: 15_000 },
    3_000,
  )
  const depositorsOf = ({ item }: Item) => whole.answer?.items.find((each) => each.item === item)?.depositors
  const depositor = ({ item }: Item, by: string | null) => (
    <a
      href={link({
        view: 'history',
        ...exactly({ by }),
        item,
        show: 'by,storage',
        since_ms: Date.now() - PERIODS_MS[period],
      })}
    >
      <Player by={by} />
    </a>
  )
  const largestDepositor = (item: Item) => {
    const depositors = depositorsOf(item)
    if (!depositors) return <span class="dim">{whole.problem ? 'unknown' : 'Loading…'}</span>
    const [first] = depositors
    return (
      first && (
        <>
          {depositor(item, first.by)} <Amount of={item} value={first.net} isChange />
        </>
      )
    )
  }
  const largestHolder = (item: Item) => {
    const [first] = item.holders
    return (
      first && (
        <>
          <StorageLink {...first} /> <Amount of={item} value={first.quantity} />
        </>
      )
    )
  }
  const change = (item: Item, value: string | null) =>
    value === null ? 'unknown' : <Amount of={item} value={value} isChange />
  return (
    <Loaded polled={totals}>
      {({ counted_at_ms, items, matching, notes }) => (
        <>
          <Warnings
            texts={[
              ...[...notes, ...(whole.answer?.notes.filter(isOfLedgers) ?? [])].map(({ message }) => message),
              whole.problem !== undefined && `The deposits are unknown. ${whole.problem}`,
            ]}
          />
          <Table
            label="Supply"
            rows={items}
            empty={query.item || query.search ? 'There is no such item.' : 'No storage holds an item yet.'}
            columns={[
              [
                'Item',
                ({ item }) => (
                  <a href={link({ view: 'supply', item, sort: query.sort })}>
                    <Name text={item} />
                  </a>
                ),
              ],
              ['Total', (item) => <Total item={item} />, 'number'],
              ['Last hour', (item) => change(item, item.hour_change), 'number'],
              ['Last day', (item) => change(item, item.day_change), 'number'],
              ['Largest holder', largestHolder],
              [`Largest net deposit, last ${period}`, largestDepositor],
            ]}
          />
          {query.item !== null &&
            items.map((item) => (
              <div key={item.item} class="halves">
                <Table
                  label="Largest holders"
                  rows={item.holders}
                  empty="No storage holds this item."
                  columns={[
                    [`Largest holders, of ${count(item.storages)}`, (holder) => <StorageLink {...holder} />],
                    ['Quantity', ({ quantity }) => <Amount of={item} value={quantity} />, 'number'],
                  ]}
                />
                <Table
                  label="Largest net deposits"
                  rows={depositorsOf(item) ?? []}
                  empty={depositorsOf(item) ? `The ledgers show no net deposit in the last ${period}.` : ''}
                  columns={[
                    ['Who', ({ by }) => depositor(item, by)],
                    [
                      `Net deposit, last ${period}`,
                      ({ net }) => <Amount of={item} value={net} isChange />,
                      'number',
                    ],
                  ]}
                />
              </div>
            ))}
          <p class="dim">
            Counted at {time(counted_at_ms)}.
            {matching > items.length &&
              ` These are the first ${items.length} of ${count(matching)} items; search for others.`}
          </p>
        </>
      )}
    </Loaded>
  )
}

const isOfLedgers = ({ code }: { readonly code: string }) =>
  code.startsWith('ledger') || code === 'rolled-back'

function Total({ item }: { readonly item: Item }): JSX.Element {
  return (
    <>
      <Amount of={item} value={item.total} />
      {item.in_transit !== '0' && (
        <div class="dim">
          <Amount of={item} value={item.in_transit} /> in transit
        </div>
      )}
    </>
  )
}
