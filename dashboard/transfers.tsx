import type { JSX } from 'preact'
import { link, type Query } from './address.js'
import { type Given, usePoll } from './api.js'
import { ItemName, MixedUnits } from './items.js'
import { emptyText, Pager, usePages } from './pages.js'
import { count, Loaded, Name, StorageLink, Table } from './parts.js'
import { type Described, describeContainer, describeTransfer } from './transfer-states.js'

type Anchor = Given<'anchors_page'>['anchors'][number]
type ContainerPage = Given<'container_transfers_page'>
type ContainerTransfer = ContainerPage['transfers'][number]

const EVERY_MS = 2_000

export const positionText = ({ x, y, z }: Anchor['position']): string => `${x}, ${y}, ${z}`

export function AnchorStorage({ anchor }: { readonly anchor: Anchor }): JSX.Element {
  return <StorageLink storage={anchor.storage} world={anchor.own_world ? anchor.world : null} />
}

export function Transfers({ search }: { readonly search: Query }): JSX.Element {
  const pages = usePages('transfers')
  const polled = usePoll<Given<'transfers_page'>>(
    'transfer-pages',
    { ...search, after: pages.after },
    EVERY_MS,
  )
  return (
    <Loaded polled={polled}>
      {({ next, transfers, unheard }) => (
        <>
          <Table
            label="Transfers"
            rows={transfers}
            empty={emptyText(pages, 'There is no such transfer.')}
            columns={[
              ['From', ({ from_anchor }) => <End anchor={from_anchor} />],
              ['To', ({ to_anchor }) => <End anchor={to_anchor} />],
              ['Items', ({ items }) => (items.length === 0 ? 'all' : <Items items={items} />)],
              ['Limits', (transfer) => <Limits {...transfer} />],
              ['Runs on', ({ owner }) => owner ?? 'no server'],
              ['State', (transfer) => <State {...describeTransfer(transfer, unheard)} />],
              ['Moved there', ({ moved }) => moved !== null && count(moved), 'number'],
            ]}
          />
          {transfers.length > 0 && <MixedUnits />}
          <Pager next={next} pages={pages} />
        </>
      )}
    </Loaded>
  )
}

export function ContainerTransfers({ search }: { readonly search: Query }): JSX.Element {
  const pages = usePages('containers')
  const polled = usePoll<ContainerPage>(
    'container-transfer-pages',
    { ...search, after: pages.after },
    EVERY_MS,
  )
  const end = (direction: ContainerTransfer['direction']) => (transfer: ContainerTransfer) =>
    transfer.direction === direction ? <Container {...transfer} /> : <End anchor={transfer.anchor} />
  return (
    <Loaded polled={polled}>
      {({ next, transfers, unheard }) => (
        <>
          <Table
            label="Containers"
            rows={transfers}
            empty={emptyText(pages, 'There is no such transfer.')}
            columns={[
              ['From', end('input')],
              ['To', end('output')],
              ['Items', (transfer) => <Filter {...transfer} />],
              ['Limits', (transfer) => <Limits {...transfer} />],
              ['Runs on', ({ runs }) => runs.map(({ server_id }) => server_id).join(', ')],
              [
                'State',
                (transfer) =>
                  describeContainer(transfer, unheard).map((state, index) => (
                    <State key={index} {...state} />
                  )),
              ],
              ['Moved there', ({ runs }) => runs.map(({ moved }) => count(moved)).join(' + '), 'number'],
            ]}
          />
          {transfers.length > 0 && <MixedUnits />}
          <Pager next={next} pages={pages} />
        </>
      )}
    </Loaded>
  )
}

function End({ anchor }: { readonly anchor: Anchor | null }): JSX.Element {
  if (anchor === null) return <i>a deleted anchor</i>
  return (
    <>
      <AnchorStorage anchor={anchor} />
      <div>
        <a class="dim" href={link({ view: 'anchors', anchor: anchor.id })}>
          <Block {...anchor} />
        </a>
      </div>
    </>
  )
}

function Container(transfer: ContainerTransfer): JSX.Element {
  return (
    <>
      a container
      <div class="dim">
        <Block {...transfer} />
      </div>
    </>
  )
}

function Block({ position, world }: Pick<Anchor, 'position' | 'world'>): JSX.Element {
  return (
    <>
      <Name text={world} /> <span class="whole">{positionText(position)}</span>
    </>
  )
}

function Filter({ filter, items }: ContainerTransfer): JSX.Element {
  if (items.length === 0) return <>{filter === 'blacklist' ? 'all' : 'none'}</>
  return (
    <>
      {filter === 'blacklist' && 'all but'}
      <Items items={items} />
    </>
  )
}

function Items({ items }: { readonly items: readonly string[] }): JSX.Element {
  return (
    <>
      {items.map((item) => (
        <div key={item}>
          <ItemName of={{ item }} />
        </div>
      ))}
    </>
  )
}

function Limits(transfer: {
  readonly rate: number
  readonly keep_in_container?: number | null | undefined
  readonly leave_in_storage?: number | null | undefined
}): JSX.Element {
  const { keep_in_container: keep = null, leave_in_storage: leave = null, rate } = transfer
  return (
    <div>
      <div class="whole">{count(rate)} a second</div>
      {keep !== null && <div class="dim">keeps {count(keep)} in the container</div>}
      {leave !== null && <div class="dim">leaves {count(leave)} in the storage</div>}
    </div>
  )
}

function State({ text, tone }: Described): JSX.Element {
  return (
    <div class={tone}>
      <Name text={text} />
    </div>
  )
}
