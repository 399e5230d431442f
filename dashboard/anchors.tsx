import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { changeFilter, exactFieldsIn, link, type Query, searchIn } from './address.js'
import { type Given, usePoll } from './api.js'
import { emptyText, Pager, usePages } from './pages.js'
import { Loaded, Name, Search, Table } from './parts.js'
import { AnchorStorage, ContainerTransfers, positionText, Transfers } from './transfers.js'

const FIELDS = { storage: 'Storage', world: 'World', position: 'Position' } as const

export function AnchorsView({ place }: { readonly place: URLSearchParams }): JSX.Element {
  const search = {
    ...searchIn(place, ['storage', 'world', 'position', 'anchor']),
    ...(exactFieldsIn(place).includes('storage') && {
      exact_storage: true,
      storage_world: place.get('storage_world'),
    }),
  }
  // A new question gets new tables, which show no answer to the old one.
  const key = JSON.stringify(search)
  const [isRefused, setRefused] = useState(false)
  return (
    <>
      <section class="wide">
        <h2>
          Anchors <span class="dim">and the transfers at them</span>
        </h2>
        <div class="controls">
          {Object.entries(FIELDS).map(([field, label]) => (
            <Search key={field} label={label} field={field} />
          ))}
          {search.anchor && (
            <button type="button" onClick={() => changeFilter({ anchor: null })}>
              Show all anchors
            </button>
          )}
        </div>
        <Anchors key={key} search={search} onRefusal={setRefused} />
      </section>
      {!isRefused && (
        <>
          <section class="wide">
            <h2>Transfers between anchors</h2>
            <Transfers key={key} search={search} />
          </section>
          <section class="wide">
            <h2>Transfers of containers</h2>
            <ContainerTransfers key={key} search={search} />
          </section>
        </>
      )}
    </>
  )
}

/** The tables of transfers make the same search, and would only repeat why the server has refused it. */
function Anchors({
  onRefusal,
  search,
}: {
  readonly search: Query
  readonly onRefusal: (isRefused: boolean) => void
}): JSX.Element {
  const pages = usePages()
  const polled = usePoll<Given<'anchors_page'>>('anchor-pages', { ...search, after: pages.after }, 2_000)
  useEffect(() => onRefusal(polled.problem !== undefined && !polled.isSilent), [polled])
  return (
    <Loaded polled={polled}>
      {({ anchors, next }) => (
        <>
          <Table
            label="Anchors"
            rows={anchors}
            empty={emptyText(pages, 'There is no such anchor.')}
            columns={[
              ['Storage', (anchor) => <AnchorStorage anchor={anchor} />],
              ['World', ({ world }) => <Name text={world} />],
              ['Position', ({ position }) => <span class="whole">{positionText(position)}</span>],
              ['Made on', ({ created_by }) => created_by],
              [
                'Id',
                ({ id }) => (
                  <a href={link({ view: 'anchors', anchor: id })}>
                    <code>{id}</code>
                  </a>
                ),
              ],
            ]}
          />
          <Pager next={next} pages={pages} />
        </>
      )}
    </Loaded>
  )
}
