import type { JSX } from 'preact'
import type { Given } from './api.js'
import { MeshPicture, toneOf } from './mesh-picture.js'
import { count, Table } from './parts.js'
import { RateChart } from './rate-chart.js'

type Overview = Given<'overview'>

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
  const readings = (totalsOf: (each: Overview) => Record<string, number>) =>
    samples.map(({ overview, wallMs }) => ({
      wallMs,
      uptimeMs: overview.uptime_ms,
      totals: totalsOf(overview),
    }))
  return (
    <>
      <section>
        <h2>Mesh</h2>
        <MeshPicture overview={overview} />
      </section>
      <section>
        <h2>Servers</h2>
        <Table
          label="Servers"
          rows={servers}
          empty="No server has announced itself yet."
          columns={[
            ['Server', ({ server_id }) => <span class="whole">{server_id}</span>],
            [
              'Status',
              (server) => <span class={toneOf(server)}>{server.self ? 'this server' : server.status}</span>,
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
        <p class="dim">
          {storages !== null && `${count(items ?? 0)} items in ${count(storages)} storages. `}
          {free !== null && `${(free / 2 ** 30).toFixed(1)} GiB of disk are free. `}
          {`The event loop was recently delayed by up to ${delay} ms.`}
        </p>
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
        <RateChart
          label="Writes per second"
          readings={readings(({ writes }) =>
            Object.fromEntries(writes.map((each) => [each.server_id, each.count]).sort()),
          )}
        />
      </section>
    </>
  )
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
