import type { JSX } from 'preact'
import type { Given } from './api.js'
import { MixedUnits } from './items.js'
import { fitsRing, MeshMap } from './mesh-map.js'
import { emptyText, Pager, pageOf, usePages } from './pages.js'
import { ActorLinks, count, Table } from './parts.js'
import { RateChart } from './rate-chart.js'
import { isTroubled, statusOf, toneOf } from './server-state.js'

type Overview = Given<'overview'>

const SERVERS_A_PAGE = 10
const CHARTED_SERVERS = 5

export interface Sample {
  readonly wallMs: number
  readonly overview: Overview
}

export function OverviewView({
  overview,
  samples,
}: {
  readonly overview: Overview
  readonly samples: readonly Sample[]
}): JSX.Element {
  const { disk_free_bytes: free, items, loop_delay_ms: delay, operations, servers, storages } = overview
  const width = fitsRing(overview) ? undefined : 'wide'
  const pages = usePages()
  const { sessions = [] } = overview
  const players = new Map(sessions.map((each) => [each.server_id, each.players]))
  const failing = sessions.filter((each) => each.failing > 0)
  const troubledFirst = fitsRing(overview)
    ? servers
    : servers.toSorted((left, right) => Number(isTroubled(right)) - Number(isTroubled(left)))
  const listed = pageOf(troubledFirst, pages, SERVERS_A_PAGE)
  const readings = (totalsOf: (each: Overview) => Record<string, number>) =>
    samples.map(({ overview, wallMs }) => ({
      wallMs,
      uptimeMs: overview.uptime_ms,
      totals: totalsOf(overview),
    }))
  return (
    <>
      {failing.length > 0 && <FailingSaves sessions={failing} />}
      <section class={width}>
        <h2>Mesh</h2>
        <MeshMap overview={overview} />
      </section>
      <section class={width}>
        <h2>
          Servers <span class="dim">{count(servers.length)}</span>
        </h2>
        <Table
          label="Servers"
          rows={listed.rows}
          empty={emptyText(pages, 'No server has announced itself yet.')}
          columns={[
            [
              'Server',
              ({ keeper, server_id }) => (
                <>
                  <span class="whole">{server_id}</span>
                  {keeper && <span class="dim"> keeper</span>}
                </>
              ),
            ],
            [
              'Status',
              (server) => (
                <span class={toneOf(server)}>{server.self ? 'this server' : statusOf(server)}</span>
              ),
            ],
            [
              'Players',
              ({ server_id }) => players.has(server_id) && count(players.get(server_id)!),
              'number',
            ],
            [
              'Lag',
              ({ lag }) => lag && `${count(lag.writes)} writes, ${(lag.ms / 1000).toFixed(1)} s`,
              'number',
            ],
            [
              'Clock',
              ({ clock_offset_ms: offset }) => offset !== null && `${offset > 0 ? '+' : ''}${offset} ms`,
              'number',
            ],
            ['Version', ({ version }) => version, 'number'],
          ]}
        />
        <Pager next={listed.next} pages={pages} />
        <p>Players online: {count(sessions.reduce((sum, each) => sum + each.players, 0))}</p>
        <p class="dim">
          {storages !== null && `${count(items ?? 0)} items in ${count(storages)} storages. `}
          {free !== null && `${(free / 2 ** 30).toFixed(1)} GiB of disk are free. `}
          {`The event loop was recently delayed by up to ${delay} ms.`}
        </p>
        <MixedUnits />
      </section>
      <section>
        <h2>
          Operations per second <span class="dim">on this server</span>
        </h2>
        {operations.length > 0 ? (
          <RateChart label="Operations per second" readings={readings(operationTotals)} />
        ) : (
          <p class="dim">Operations are counted only on a server that keeps a ledger.</p>
        )}
      </section>
      <section>
        <h2>
          Replicated writes per second <span class="dim">by server</span>
        </h2>
        <RateChart label="Writes per second" readings={readings(writeTotals(overview))} />
      </section>
    </>
  )
}

function FailingSaves({ sessions }: { readonly sessions: NonNullable<Overview['sessions']> }): JSX.Element {
  return (
    <section id="failing-saves" class="wide">
      <h2>Saves that fail</h2>
      <Table
        label="Saves that fail"
        rows={sessions}
        empty="All saves are stored."
        columns={[
          ['Server', ({ server_id }) => <span class="whole">{server_id}</span>],
          [
            'Whose',
            ({ failing, failing_scopes: scopes }) => (
              <>
                <ActorLinks names={scopes} />
                {failing > scopes.length && ` and ${count(failing - scopes.length)} more`}
              </>
            ),
          ],
          ['Sessions', ({ failing }) => count(failing), 'number'],
        ]}
      />
    </section>
  )
}

/** Gives the servers that have written most a line each, and sums up the others. */
function writeTotals(latest: Overview): (overview: Overview) => Record<string, number> {
  const busiest = latest.writes.toSorted((left, right) => right.count - left.count).slice(0, CHARTED_SERVERS)
  const charted = busiest.map(({ server_id }) => server_id).sort()
  return ({ writes }) => {
    const totals = new Map(charted.map((server) => [server, 0]))
    for (const { count, server_id } of writes) {
      const name = charted.includes(server_id) ? server_id : 'all others'
      totals.set(name, (totals.get(name) ?? 0) + count)
    }
    return Object.fromEntries(totals)
  }
}

function operationTotals({ operations }: Overview): Record<string, number> {
  const sum = (outcome: string, type?: string) =>
    operations.reduce(
      (total, each) =>
        total + (each.outcome === outcome && each.type === (type ?? each.type) ? each.count : 0),
      0,
    )
  return {
    deposits: sum('durable', 'deposit'),
    withdrawals: sum('durable', 'withdraw'),
    refused: sum('refused'),
    compensated: sum('compensated'),
  }
}
