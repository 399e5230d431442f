import type { JSX } from 'preact'
import { link, searchIn, usePlace } from './address.js'
import { type Given, usePoll } from './api.js'
import { Amount, ItemName, MixedUnits } from './items.js'
import { Pager, usePages } from './pages.js'
import { count, Loaded, Name, Search, StorageLink, Table } from './parts.js'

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
          {({ next, storages }) => (
            <>
              <Table
                label="Storages"
                rows={storages}
                empty={
                  search
                    ? 'No storage has such a name.'
                    : 'There is no storage yet. The first deposit makes one.'
                }
                columns={[
                  ['Storage', (row) => <StorageLink {...row} />],
                  ['Kinds', ({ kinds }) => count(kinds), 'number'],
                  ['Items', ({ quantity }) => count(quantity), 'number'],
                ]}
              />
              <MixedUnits />
              <Pager next={next} pages={pages} />
            </>
          )}
        </Loaded>
      </section>
    </>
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
        <a class="dim" href={link({ view: 'history', storage, world })}>
          history
        </a>{' '}
        <a class="dim" href={link({ view: 'anchors', storage, world })}>
          anchors
        </a>
      </h2>
      <div class="controls">
        <Search label="Search items" field="item" />
      </div>
      <Loaded polled={polled}>
        {({ items, next }) => (
          <>
            <Table
              label="Items"
              rows={items}
              empty="No such items."
              columns={[
                [
                  'Item',
                  (row) => (
                    <a href={link({ view: 'history', storage, world, item: row.item })}>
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
