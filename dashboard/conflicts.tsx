import type { JSX } from 'preact'
import { type Given, usePoll } from './api.js'
import { Amount, ItemLink, ItemName } from './items.js'
import { ActorLink, count, Loaded, Name, StorageLink, Table, Time } from './parts.js'

type Cases = Given<'attention'>['conflicts']

export function ConflictsView(): JSX.Element {
  return (
    <Loaded polled={usePoll<Given<'attention'>>('attention', {}, 2_000)}>
      {({ compensations, conflicts, duplicates }) => (
        <>
          <Withdrawals title="Conflicts" cases={conflicts} command="conflict resolve" />
          <Withdrawals title="Compensations" cases={compensations} command="compensation acknowledge" />
          <section class="wide">
            <h2>
              Duplicates <span class="dim">{count(duplicates.total)}</span>
            </h2>
            <Table
              label="Duplicates"
              rows={duplicates.entries}
              empty="No operation has taken effect twice."
              columns={[
                ['Storage', (row) => <StorageLink {...row} />],
                ['Operation id', ({ operation_id }) => <Name text={operation_id} />],
                ['State', ({ state }) => state],
                [
                  'Attempts',
                  ({ attempts }) =>
                    attempts.map((each, index) => (
                      <div key={index}>
                        <Operation text={each.operation} /> on {each.server_id}
                      </div>
                    )),
                ],
              ]}
            />
          </section>
        </>
      )}
    </Loaded>
  )
}

/** An operation on one item is recorded as its verb, amount and key. */
function Operation({ text }: { readonly text: string }): JSX.Element {
  const [, verb, amount, item] = /^(deposit|withdraw|insert|take) (\d+) (.+)$/.exec(text) ?? []
  if (amount === undefined || item === undefined) return <Name text={text} />
  return (
    <>
      {verb} <Amount of={{ item }} value={amount} /> <ItemName of={{ item }} />
    </>
  )
}

function Withdrawals({
  cases,
  command,
  title,
}: {
  readonly title: string
  readonly cases: Cases
  readonly command: string
}): JSX.Element {
  return (
    <section class="wide">
      <h2>
        {title} <span class="dim">{count(cases.total)} on this server</span>
      </h2>
      <Table
        label={title}
        rows={cases.entries}
        empty="None is open."
        columns={[
          ['Made', ({ made_at_ms }) => <Time ms={made_at_ms} />],
          ['Who', ({ by }) => by && <ActorLink by={by} />],
          ['Amount', (row) => <Amount of={row} value={row.amount} />, 'number'],
          ['Item', (row) => <ItemLink of={row} />],
          ['Storage', ({ storage }) => <Name text={storage} />],
          ['Id', ({ id }) => <code>{id}</code>],
        ]}
      />
      {cases.total > 0 && (
        <p class="dim">
          Close each with <code>silo-mesh {command}</code>.
        </p>
      )}
    </section>
  )
}
