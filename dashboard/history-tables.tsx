import type { ComponentChildren, JSX } from 'preact'
import { exactly, link, type Query } from './address.js'
import { type Given, usePoll } from './api.js'
import { Amount, ItemLink, ItemName } from './items.js'
import { emptyText, Pager, usePages } from './pages.js'
import {
  ActorLink,
  ActorLinks,
  type Column,
  count,
  Loaded,
  Name,
  Player,
  StorageLink,
  Table,
  Time,
  Warnings,
} from './parts.js'

type Entry = Given<'ledger_mesh'>['entries'][number]
type Line = Exclude<Entry, { type: 'gap' }>
type Shortfall = NonNullable<Given<'ledger_mesh'>['shortfalls']>[number]
type Sum = Given<'ledger_sums'>['sums'][number]

interface HistorySearch {
  readonly filter: Readonly<Record<string, string>>
  /** The fields that hold an id, which matches letter for letter. */
  readonly exact: readonly string[]
}

const PAGE = 50
const SHORTFALLS_SHOWN = 10
const SUM_MS = 15_000
const NOTHING =
  'No matching line on the servers that answered. Names must be complete. A storage needs its exact id, and its world unless it is shared.'

function queryOf({ exact, filter }: HistorySearch): Query {
  return {
    ...filter,
    loose: true,
    exact_by: exact.includes('by'),
    exact_item: exact.includes('item'),
    limit: PAGE,
  }
}

export function HistoryLines({ search }: { readonly search: HistorySearch }): JSX.Element {
  const pages = usePages()
  const polled = usePoll<Given<'ledger_mesh'>>(
    'ledger/mesh',
    { ...queryOf(search), timeout_ms: 2_000, deals: true, before: pages.after },
    3_000,
  )
  const ofLine = (cell: (line: Line) => ComponentChildren) => (entry: Entry) =>
    entry.type !== 'gap' && cell(entry)
  return (
    <Loaded polled={polled}>
      {({ entries, next = null, shortfalls }) => (
        <>
          <Warnings texts={warningsOf(shortfalls)} />
          {next === null && entries.every(({ type }) => type === 'gap') && (
            <p class="dim">{pages.number > 1 ? 'There is no older line.' : NOTHING}</p>
          )}
          <Table
            label="History"
            rows={entries.toReversed()}
            empty=""
            columns={[
              ['Time', ({ time_ms }) => <Time ms={time_ms} />],
              ['Server', ({ server_id }) => server_id],
              ['Who', ofLine(({ by }) => by !== null && <ActorLink by={by} />)],
              ['What', describeEntry],
              ['Amount', ofLine((line) => <Amount of={line} value={line.amount} />), 'number'],
              ['Item', ofLine((line) => <ItemLink of={line} />)],
              ['Storage', ofLine((line) => line.storage !== '' && <StorageLink {...line} />)],
            ]}
          />
          {next !== null && <p class="dim">Older lines follow on the next page.</p>}
          <Pager next={next} pages={pages} />
        </>
      )}
    </Loaded>
  )
}

export function HistorySums({
  groupBy,
  order,
  search,
}: {
  readonly search: HistorySearch
  readonly order: 'deposits' | 'withdrawals'
  readonly groupBy: string
}): JSX.Element {
  const pages = usePages()
  const offset = Number(pages.after ?? 0)
  const polled = usePoll<Given<'ledger_sums'>>(
    'ledger/sums',
    { ...queryOf(search), timeout_ms: SUM_MS, group_by: groupBy.replace('by', 'player'), order, offset },
    5_000,
  )
  const { exact, filter } = search
  const linesOf = ({ by, item, storage, world }: Sum) =>
    link({
      view: 'history',
      ...filter,
      ...exactly({
        ...Object.fromEntries(exact.map((field) => [field, filter[field]])),
        item,
        ...(by !== null && { by }),
        ...(storage !== null && { storage, world }),
      }),
    })
  const player: Column<Sum> = ['Who', ({ by }) => (by === null ? <Player by={by} /> : <ActorLink by={by} />)]
  const place: Column<Sum> = [
    'Storage',
    ({ storage, world }) => <StorageLink storage={storage!} world={world} />,
  ]
  const groups = groupBy.split(',')
  return (
    <Loaded polled={polled}>
      {({ gaps, shortfalls, sums, total }) => (
        <>
          <Warnings
            texts={[
              ...warningsOf(shortfalls),
              gaps > 0 &&
                `The sums lack the lines in gaps of the ledgers, of which there are ${count(gaps)}.`,
            ]}
          />
          <Table
            label="Sums"
            rows={sums}
            empty={emptyText(pages, NOTHING)}
            columns={[
              ...(groups.includes('by') ? [player] : []),
              ...(groups.includes('storage') ? [place] : []),
              [
                'Item',
                (sum) => (
                  <a href={linesOf(sum)}>
                    <ItemName of={sum} />
                  </a>
                ),
              ],
              ['Deposited', (sum) => <Amount of={sum} value={sum.deposited} />, 'number'],
              ['Withdrawn', (sum) => <Amount of={sum} value={sum.withdrawn} />, 'number'],
              ['Net', (sum) => <Amount of={sum} value={sum.net} isChange />, 'number'],
            ]}
          />
          {total > PAGE && (
            <p class="dim">
              There are {count(total)} sums, with the largest net{' '}
              {order === 'deposits' ? 'deposit' : 'withdrawal'} first.
            </p>
          )}
          <Pager next={offset + PAGE < total ? String(offset + PAGE) : null} pages={pages} />
        </>
      )}
    </Loaded>
  )
}

function warningsOf(shortfalls: readonly Shortfall[] = []): (string | false)[] {
  const more = shortfalls.length - SHORTFALLS_SHOWN
  return [
    ...shortfalls.slice(0, SHORTFALLS_SHOWN).map(({ message }) => `The server ${message}.`),
    more > 0 && `There are ${count(more)} more such notes. Choose a shorter time.`,
  ]
}

export function describeEntry(entry: Entry): JSX.Element | string {
  if (entry.type === 'gap') return <span class="warning">lines are missing ({entry.reason})</span>
  const { code, kind, outcome, type, undoes } = entry
  if (entry.partners) {
    const deal = `${outcome === 'undone' ? 'undone: ' : ''}${type === 'deposit' ? 'got' : 'gave'}`
    return (
      <>
        {deal} in a deal with <ActorLinks names={entry.partners} />
      </>
    )
  }
  const scopes = entry.scopes?.filter((scope) => scope !== entry.by && scope !== undoes?.by) ?? []
  const parts =
    outcome === 'restored'
      ? [`${type === 'deposit' ? 'created' : 'removed'} by a restore`]
      : [
          type,
          kind === 'provisional' && kind,
          outcome !== 'durable' && outcome,
          code,
          undoes && 'undoes an operation',
        ]
  return (
    <>
      <Name text={parts.filter(Boolean).join(', ')} />
      {outcome !== 'restored' && undoes?.by && (
        <>
          {' of '}
          <ActorLink by={undoes.by} />
        </>
      )}
      {entry.operator && <Name text={`, moved by ${entry.operator}`} />}
      {scopes.length > 0 && (
        <>
          , for <ActorLinks names={scopes} />
        </>
      )}
    </>
  )
}
