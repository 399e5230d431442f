import type { JSX } from 'preact'
import { type Given, usePoll } from './api.js'
import { ItemName, MixedUnits } from './items.js'
import { count, Loaded, Name, Pager, StorageLink, Table, usePages } from './parts.js'

/** Only the server that runs a transfer knows how it fares. */
function describeState({ enabled, owner, state }: Given<'transfers_page'>['transfers'][number]): string {
  if (!enabled) return 'disabled'
  return state ?? (owner === null ? 'waits for a server' : `known only to ${owner}`)
}

export function AnchorsView(): JSX.Element {
  const [anchorPages, transferPages] = [usePages(), usePages()]
  return (
    <>
      <section class="wide">
        <h2>Anchors</h2>
        <Loaded polled={usePoll<Given<'anchors_page'>>('anchor-pages', { after: anchorPages.after }, 2_000)}>
          {({ anchors, next }) => (
            <>
              <Table
                label="Anchors"
                rows={anchors}
                empty="There is no anchor."
                columns={[
                  [
                    'Storage',
                    ({ own_world, storage, world }) => (
                      <StorageLink storage={storage} world={own_world ? world : null} />
                    ),
                  ],
                  ['World', ({ world }) => <Name text={world} />],
                  ['Position', ({ position: { x, y, z } }) => `${x}, ${y}, ${z}`],
                  ['Made on', ({ created_by }) => created_by],
                  ['Id', ({ id }) => <code>{id}</code>],
                ]}
              />
              <Pager next={next} pages={anchorPages} />
            </>
          )}
        </Loaded>
      </section>
      <section class="wide">
        <h2>Transfers</h2>
        <Loaded
          polled={usePoll<Given<'transfers_page'>>('transfer-pages', { after: transferPages.after }, 2_000)}
        >
          {({ next, transfers }) => (
            <>
              <Table
                label="Transfers"
                rows={transfers}
                empty="There is no transfer."
                columns={[
                  ['From', ({ from, from_storage }) => <Name text={from_storage ?? from} />],
                  ['To', ({ to, to_storage }) => <Name text={to_storage ?? to} />],
                  [
                    'Items',
                    ({ items }) =>
                      items.length === 0
                        ? 'all'
                        : items.map((item) => (
                            <div key={item}>
                              <ItemName of={{ item }} />
                            </div>
                          )),
                  ],
                  ['Runs on', ({ owner }) => owner ?? 'no server'],
                  ['State', describeState],
                  ['Moved here', ({ moved }) => moved !== null && count(moved), 'number'],
                ]}
              />
              {transfers.length > 0 && <MixedUnits />}
              <Pager next={next} pages={transferPages} />
            </>
          )}
        </Loaded>
      </section>
    </>
  )
}
