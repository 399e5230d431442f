import { type JSX, render } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { AnchorsView } from './anchors.js'
import { type Given, type Polled, takeToken, usePoll } from './api.js'
import { ConflictsView } from './conflicts.js'
import { HistoryView } from './history.js'
import { Scales } from './items.js'
import { OverviewView, type Sample } from './overview.js'
import { link, Message } from './parts.js'
import { PlayerView } from './player.js'
import { StoragesView } from './storages.js'
import { SupplyView } from './supply.js'

const VIEWS = {
  overview: 'Overview',
  storages: 'Storages',
  supply: 'Supply',
  player: 'Players',
  history: 'History',
  conflicts: 'Conflicts',
  anchors: 'Anchors',
}
const VERDICTS = { healthy: 'Healthy', warning: 'Warning', failure: 'Failure' }
/** Five minutes of charts. */
const SAMPLES_KEPT = 300

function App(): JSX.Element {
  const read = () => ({ hasToken: takeToken() !== null, place: new URLSearchParams(location.hash.slice(1)) })
  const [{ hasToken, place }, setAddress] = useState(read)
  useEffect(() => {
    addEventListener('hashchange', () => {
      setAddress(read())
      scrollTo(0, 0)
    })
  }, [])
  if (hasToken) return <Dashboard place={place} />
  return (
    <header>
      <h1>silo-mesh</h1>
      <p>
        This page needs a token. Open the address that <code>silo-mesh dashboard</code> prints.
      </p>
    </header>
  )
}

function Dashboard({ place }: { readonly place: URLSearchParams }): JSX.Element {
  const polled = usePoll<Given<'overview'>>('overview', {}, 1_000)
  const overview = polled.answer
  const [samples, setSamples] = useState<readonly Sample[]>([])
  useEffect(() => {
    if (overview)
      setSamples((before) => [...before.slice(1 - SAMPLES_KEPT), { wallMs: Date.now(), overview }])
    document.title = overview ? `${VERDICTS[overview.verdict]} · ${overview.cluster_id}` : 'silo-mesh'
  }, [overview])
  // The scales outlast a request that fails, and no view is shown before they are known.
  const scales = (overview ?? samples.at(-1)?.overview)?.item_scales
  const view = Object.keys(VIEWS).find((name) => name === place.get('view')) ?? 'overview'
  return (
    <Scales.Provider value={scales ?? []}>
      <header>
        <h1>
          {overview?.cluster_id ?? 'silo-mesh'}{' '}
          <span class="dim">{overview && `as ${overview.server_id} sees it`}</span>
        </h1>
        <nav>
          {Object.entries(VIEWS).map(([name, title]) => (
            <a key={name} href={link({ view: name })} aria-current={name === view ? 'page' : undefined}>
              {title}
            </a>
          ))}
        </nav>
      </header>
      <main>
        <Verdict polled={polled} isBrief={view !== 'overview'} />
        {view === 'overview' && overview && <OverviewView overview={overview} samples={samples} />}
        {view === 'storages' && scales && <StoragesView place={place} />}
        {view === 'supply' && scales && <SupplyView key={place.toString()} place={place} />}
        {view === 'player' && scales && <PlayerView key={place.toString()} place={place} />}
        {view === 'history' && scales && <HistoryView key={place.toString()} place={place} />}
        {view === 'conflicts' && scales && <ConflictsView />}
        {view === 'anchors' && <AnchorsView />}
      </main>
    </Scales.Provider>
  )
}

function Verdict(props: {
  readonly polled: Polled<Given<'overview'>>
  readonly isBrief: boolean
}): JSX.Element {
  const { answer, problem } = props.polled
  const title = answer ? VERDICTS[answer.verdict] : problem ? 'No data' : 'Loading…'
  return (
    <section id="verdict" class={`wide ${answer?.verdict ?? (problem ? 'failure' : 'dim')}`}>
      <h2 aria-live="polite">{title}</h2>
      <ul>
        {problem && (
          <li>
            <Message text={problem} />
          </li>
        )}
        {answer?.findings
          .slice(0, props.isBrief ? 1 : undefined)
          .map(({ found_on: foundOn = [], message, remedy, severity }) => (
            <li key={`${foundOn[0]} ${message}`}>
              {foundOn.length > 0 && foundOn[0] !== answer.server_id && `On ${foundOn[0]}: `}
              <strong class={severity}>
                <Message text={message} />.
              </strong>{' '}
              {!props.isBrief && (
                <span class="dim">
                  <Message text={remedy} />
                </span>
              )}
            </li>
          ))}
      </ul>
    </section>
  )
}

render(<App />, document.body)
