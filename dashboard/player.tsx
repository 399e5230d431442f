import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { exactly, link } from './address.js'
import { type Given, usePoll } from './api.js'
import { describeEntry, HistoryLines } from './history-tables.js'
import { Amount, ItemLink, ItemName } from './items.js'
import {
  ActorLink,
  type Column,
  Loaded,
  Name,
  playerIn,
  StorageLink,
  Table,
  Time,
  Warnings,
} from './parts.js'

type Page = Given<'player'>
type Held = Page['items'][number]
type Earlier = Page['earlier'][number]

const REASONS = { logout: 'logout', play: 'during play', restore: 'before a restore' } as const

export function PlayerView({ place }: { readonly place: URLSearchParams }): JSX.Element {
  const player = place.get('player') ?? ''
  return (
    <>
      <section class="wide">
        <PlayerForm player={player} />
      </section>
      {player !== '' && <PlayerPage key={player} player={player} />}
    </>
  )
}

/** Takes an id also as the history shows it. */
function PlayerForm({ player }: { readonly player: string }): JSX.Element {
  const [typed, setTyped] = useState(player)
  useEffect(() => setTyped(player), [player])
  const show = (event: Event) => {
    event.preventDefault()
    const name = typed.trim()
    location.hash = link({ view: 'player', player: name === player ? name : (playerIn(name) ?? name) })
  }
  return (
    <form class="controls" onSubmit={show}>
      <label>
        Player's exact id
        <input type="search" value={typed} onInput={({ currentTarget }) => setTyped(currentTarget.value)} />
      </label>
      <button type="submit">Show</button>
    </form>
  )
}

function PlayerPage({ player }: { readonly player: string }): JSX.Element {
  const polled = usePoll<Page>('player', { player, timeout_ms: 2_000 }, 5_000)
  const page = polled.answer
  const by = `player:${player}`
  return (
    <>
      <section class="wide">
        <h2>
          <Name text={player} /> <span class="dim">{page && statusOf(page)}</span>
        </h2>
        <Loaded polled={polled} failure="The save cannot be shown">
          {({ awaited_servers: awaited, items, notes }) => (
            <>
              <Warnings
                texts={[
                  awaited.length > 0 &&
                    `Awaited servers, which have yet to reconcile this save: ${awaited.join(', ')}`,
                  ...notes.map((note) => `Note: ${note}.`),
                ]}
              />
              <Table
                label="Inventory"
                rows={items}
                empty="The stored inventory is empty."
                columns={columnsOf(items)}
              />
            </>
          )}
        </Loaded>
      </section>
      {page && page.debts.length > 0 && (
        <section class="wide">
          <h2>
            Debts <span class="dim">a positive amount is due to the player</span>
          </h2>
          <Table label="Debts" rows={page.debts} empty="" columns={columnsOf(page.debts, true)} />
        </section>
      )}
      {page && <EarlierSaves saves={page.earlier} />}
      {(page || polled.problem) && (
        <section class="wide">
          <h2>
            Latest moves{' '}
            <a class="dim" href={link({ view: 'history', ...exactly({ by }) })}>
              history
            </a>
          </h2>
          {/* The ledgers have the moves even if this server cannot read the save. */}
          {page ? (
            <LatestMoves moves={movesAndDeals(page)} />
          ) : (
            <HistoryLines search={{ filter: { by }, exact: ['by'] }} />
          )}
        </section>
      )}
    </>
  )
}

function EarlierSaves({ saves }: { readonly saves: readonly Earlier[] }): JSX.Element {
  const serverOf = ({ awaited_servers: awaited, server_id }: Earlier) =>
    awaited.length > 0 ? `${server_id}, awaiting ${awaited.join(', ')}` : server_id
  return (
    <section class="wide">
      <h2>Earlier saves</h2>
      <Table
        label="Earlier saves"
        rows={saves}
        empty="The store has no earlier save of this player."
        columns={[
          ['Time', ({ time_ms }) => <Time ms={time_ms} />],
          [
            'Kept',
            ({ kept_for, reason }) =>
              kept_for ? (
                <q>
                  <Name text={kept_for} />
                </q>
              ) : (
                REASONS[reason]
              ),
          ],
          ['Server', serverOf],
          ['Id', ({ id }) => <code>{id}</code>],
          ['Changed after it', ({ changes_after }) => <Changes changes={changes_after} />],
        ]}
      />
      {saves.length > 0 && (
        <p class="dim">
          <code>silo-mesh saves restore</code> puts the items back to one of them.
        </p>
      )}
    </section>
  )
}

function Changes({ changes }: { readonly changes: Earlier['changes_after'] }): JSX.Element {
  if (!changes?.length) return <span class="dim">{changes ? 'nothing' : 'unknown'}</span>
  return (
    <div>
      {changes.map((change) => (
        <div key={change.item}>
          <Amount of={change} value={change.amount} isChange /> <ItemName of={change} />
        </div>
      ))}
    </div>
  )
}

function movesAndDeals({ deals = [], moves }: Page): Page['moves'] {
  return [...moves, ...deals].sort((left, right) => right.time_ms - left.time_ms)
}

function LatestMoves({ moves }: Pick<Page, 'moves'>): JSX.Element {
  return (
    <Table
      label="Latest moves"
      rows={moves}
      empty="The ledgers that answered have none."
      columns={[
        ['Time', ({ time_ms }) => <Time ms={time_ms} />],
        ['Server', ({ server_id }) => server_id],
        ['What', (move) => describeEntry({ ...move, scopes: null })],
        ['Amount', (move) => <Amount of={move} value={move.amount} />, 'number'],
        ['Item', (move) => <ItemLink of={move} />],
        ['Storage', (move) => move.storage !== '' && <StorageLink {...move} />],
        ['Who', ({ by }) => by !== null && <ActorLink by={by} />],
      ]}
    />
  )
}

function columnsOf(rows: readonly Held[], isChange = false): Column<Held>[] {
  const container: Column<Held> = ['Container', ({ by }) => <Name text={by} />]
  return [
    ['Item', (row) => <ItemLink of={row} />],
    ...(rows.some(({ by }) => by !== null) ? [container] : []),
    ['Amount', (row) => <Amount of={row} value={row.amount} isChange={isChange} />, 'number'],
  ]
}

function statusOf({ server_id: server, status }: Page): string {
  return {
    offline: 'is offline',
    online: `is online on ${server}`,
    unreconciled: `is not reconciled since a session on ${server} ended without a last save`,
    unconfirmed: `has an open save on ${server}, which may no longer run`,
    damaged: 'has a damaged save, which a restore of an earlier one replaces',
  }[status]
}
