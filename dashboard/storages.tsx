import type { JSX } from 'preact'
import { exactly, link, searchIn, usePlace } from './address.js'
import { type Given, usePoll } from './api.js'
import { Amount, ItemName, MixedUnits } from './items.js'
import { emptyText, Pager, usePages } from './pages.js'
import { count, Loaded, Name, Search, StorageLink, Table } from './parts.js'

const WORLDS_NAMED = 10

export function StoragesView({ place }: { readonly place: URLSearchParams }): JSX.Element {
  const { search } = searchIn(place, ['search'])
  const pages = usePages()
  const polled = usePoll<Given<'storages_page'>>('storage-pages', { search, after: pages.after }, 2_000)
  const [storage, world] = [place.get('storage'), place.get('world')]
  return (
    <>
      {storage !== null && <StorageItems key={`${storage}\n${world}`} storage={storage} world={world} />}
      <section class="wide">
        <h2>
          Storages <span class="dim">{polled.answer && count(polled.answer.total)}</span>
        </h2>
        <div class="controls">
          <Search label="Search storages" field="search" />
        </div>
        <Loaded polled={polled}>
          {({ elsewhere, next, storages }) => (
            <>
              <Table
                label="Storages"
                rows={storages}
                empty={emptyText(
                  pages,
                  search
                    ? 'No storage on this server has such a name.'
                    : 'This server has no storage yet. The first deposit makes one.',
                )}
                columns={[
                  ['Storage', (row) => <StorageLink {...row} />],
                  ['Kinds', ({ kinds }) => count(kinds), 'number'],
                  ['Items', ({ quantity }) => count(quantity), 'number'],
                ]}
              />
              <WorldsElsewhere {...elsewhere} />
              <MixedUnits />
              <Pager next={next} pages={pages} />
            </>
          )}
        </Loaded>
      </section>
    </>
  )
}

function WorldsElsewhere({ entries, total }: Given<'storages_page'>['elsewhere']): JSX.Element | null {
  if (total === 0) return null
  const named = entries.slice(0, WORLDS_NAMED)
  return (
    <p class="warning">
      The storages of these worlds are not listed, because only other servers host them:{' '}
      {named.map(({ hosts, world }, index) => (
        <span key={world}>
          {index > 0 && '; '}
          <Name text={world} /> on {hosts.join(', ')}
        </span>
      ))}
      {total > named.length && `; and ${count(total - named.length)} more`}. The dashboards of those servers
      show them.
    </p>
  )
}

/** A storage without items may have been emptied, or may never have existed. */
function NoItems({
  storage,
  world,
}: {
  readonly storage: string
  readonly world: string | null
}): JSX.Element {
  const polled = usePoll<Given<'storage_lookup'>>(`storages/${encodeURIComponent(storage)}`, { world }, 5_000)
  return (
    <Loaded polled={polled}>
      {({ known, similar }) =>
        known ? (
          <p class="dim">No such items.</p>
        ) : (
          <p class="warning">
            This server knows no storage of that name{world && ' in that world'}.
            {similar.map((other, index) => (
              <span key={index}>
                {index === 0 ? ' Did you mean ' : ', or '}
                <StorageLink {...other} />
              </span>
            ))}
            {similar.length > 0 && '?'}
          </p>
        )
      }
    </Loaded>
  )
}

function StorageItems({
  storage,
  world,
}: {
  readonly storage: string
  readonly world: string | null
}): JSX.Element {
  const { item: search } = searchIn(usePlace(), ['item'])
  const pages = usePages('items')
  const path = `storages/${encodeURIComponent(storage)}/rights`
  const polled = usePoll<Given<'storage_rights'>>(path, { world, search, after: pages.after }, 1_000)
  return (
    <section class="wide">
      <h2>
        <Name text={world ? `${storage} (${world})` : storage} />{' '}
        <a class="dim" href={link({ view: 'history', ...exactly({ storage, world }) })}>
          history
        </a>{' '}
        <a class="dim" href={link({ view: 'anchors', ...exactly({ storage }), storage_world: world })}>
          anchors
        </a>
      </h2>
      <div class="controls">
        <Search label="Search items" field="item" />
      </div>
      <Loaded polled={polled}>
        {({ items, next }) => (
          <>
            {items.length === 0 && pages.number === 1 && <NoItems storage={storage} world={world} />}
            <Table
              label="Items"
              rows={items}
              empty={emptyText(pages, '')}
              columns={[
                [
                  'Item',
                  (row) => (
                    <a href={link({ view: 'history', ...exactly({ storage, world, item: row.item }) })}>
                      <ItemName of={row} />
                    </a>
                  ),
                ],
                ['Rights held by', (row) => <Rights of={row} />],
                ['Quantity', (row) => <Amount of={row} value={row.quantity} />, 'number'],
              ]}
            />
            <Pager next={next} pages={pages} />
          </>
        )}
      </Loaded>
    </section>
  )
}

function Rights({ of }: { readonly of: Given<'storage_rights'>['items'][number] }): JSX.Element {
  return (
    <>
      {of.rights.map(({ quantity, server_id }, index) => (
        <span key={server_id}>
          {index > 0 && ' · '}
          {server_id}
          {quantity.startsWith('-') ? ' owes ' : ': '}
          <Amount of={of} value={quantity.replace('-', '')} />
        </span>
      ))}
    </>
  )
}
