import { type JSX, render } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { link, usePlace } from './address.js'
import { AnchorsView } from './anchors.js'
import { type Given, usePoll } from './api.js'
import { ConflictsView } from './conflicts.js'
import { followLinksToTop, keepFocusNearby } from './focus.js'
import { HistoryView } from './history.js'
import { Scales } from './items.js'
import { OverviewView, type Sample } from './overview.js'
import { PlayerView } from './player.js'
import { StoragesView } from './storages.js'
import { SupplyView } from './supply.js'
import { TokenForm, takeToken, useHasToken } from './token.js'
import { headlineOf, Verdict } from './verdict.js'

const VIEWS = {
  overview: 'Overview',
  storages: 'Storages',
  supply: 'Supply',
  player: 'Players',
  history: 'History',
  conflicts: 'Conflicts',
  anchors: 'Anchors',
}
/** A tab in the background still shows the verdict in its title. */
const HIDDEN_MS = 5_000
/** Five minutes of charts. */
const SAMPLES_KEPT = 300

function App(): JSX.Element {
  const place = usePlace()
  return useHasToken() ? <Dashboard place={place} /> : <TokenForm />
}

function Dashboard({ place }: { readonly place: URLSearchParams }): JSX.Element {
  const polled = usePoll<Given<'overview'>>('overview', {}, 1_000, HIDDEN_MS)
  const overview = polled.answer
  const [samples, setSamples] = useState<readonly Sample[]>([])
  useEffect(() => {
    if (overview)
      setSamples((before) => [...before.slice(1 - SAMPLES_KEPT), { wallMs: Date.now(), overview }])
  }, [overview])
  const latest = samples.at(-1)
  // The names and the scales outlast a request that fails, and no view is shown before they are known.
  const known = overview ?? latest?.overview
  const scales = known?.item_scales
  const title = known ? `${headlineOf({ polled, latest })} · ${known.cluster_id}` : 'silo-mesh'
  useEffect(() => {
    document.title = title
  }, [title])
  const view = Object.keys(VIEWS).find((name) => name === place.get('view')) ?? 'overview'
  return (
    <Scales.Provider value={scales ?? []}>
      <header>
        <h1>
          {known?.cluster_id ?? 'silo-mesh'}{' '}
          <span class="dim">{known && `as ${known.server_id} sees it`}</span>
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
        <Verdict polled={polled} latest={latest} isBrief={view !== 'overview'} />
        {view === 'overview' && overview && <OverviewView overview={overview} samples={samples} />}
        {view === 'storages' && scales && <StoragesView place={place} />}
        {view === 'supply' && scales && <SupplyView place={place} />}
        {view === 'player' && scales && <PlayerView place={place} />}
        {view === 'history' && scales && <HistoryView place={place} />}
        {view === 'conflicts' && scales && <ConflictsView />}
        {view === 'anchors' && <AnchorsView place={place} />}
      </main>
    </Scales.Provider>
  )
}

takeToken()
addEventListener('hashchange', takeToken)
followLinksToTop()
keepFocusNearby()
render(<App />, document.body)
