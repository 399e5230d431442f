import type { History } from '../history/history.js'
import type { CheckResult } from '../judge/check.js'
import type { Verdict } from '../judge/judge.js'
import { describeTally } from '../judge/tally.js'
import { attemptsOf, refusalsOf } from '../refusals.js'
import { escapeHtml } from './escape-html.js'
import { ledgerOf } from './ledger.js'
import { PAGE_SCRIPT } from './page-script.js'
import { PAGE_STYLE } from './page-style.js'
import { sideOf } from './sides.js'
import { acceptedDuringFaults, leadershipsOf, raftSeriesOf, timeSeriesOf } from './time-series.js'

/** The source text of the charting library. */
export interface Plotter {
  readonly script: string
  readonly style: string
}

const MAX_FINDINGS = 20
const SENTENCES = {
  pass: 'Passed. Every check holds.',
  fail: 'Failed.',
  unknown: 'Unknown. Nothing is wrong, and the run shows too little to say that all is well.',
} as const
const WORDS = { pass: 'holds', fail: 'fails', unknown: 'unknown', none: 'nothing to check' } as const

/** Renders a self-contained HTML file, which makes no requests and can be passed on as it is. */
export function renderPage(history: History, { verdict, checks, tally }: Verdict, plotter: Plotter): string {
  const { run, faults } = history
  const title = `${run.scenario}: ${run.title}`
  const first = checks.find((check) => check.verdict === 'fail')?.findings[0]?.text ?? ''
  const lane = (name: string, label: string) =>
    `<div class="lane"><h3>${escapeHtml(name)}</h3><div class="chart" role="img" aria-label="${escapeHtml(label)}"></div></div>`
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>${escapeHtml(title)}</title>
<style>${plotter.style}</style>
<style>${PAGE_STYLE}</style>
<header>
<h1>${escapeHtml(title)}</h1>
<p class="verdict ${verdict}" id="verdict"><b>${describeTally(tally)}.</b> ${SENTENCES[verdict]} ${escapeHtml(first)}</p>
<dl>${Object.entries(factsOf(history)).map(fact).join('')}</dl>
</header>
<main>
<section class="charts">
<nav>
<button id="whole">whole run</button>
<button id="out">zoom out</button>
<button id="in">zoom in</button>
<span id="range"></span>
<span class="legend">
<i style="background:var(--ok)"></i>ok <i style="background:var(--failed)"></i>refused
<i style="background:var(--unknown)"></i>unknown <i style="background:var(--shade)"></i>fault, or side A of a split
<i style="background:var(--side)"></i>side B
<i style="background:var(--down)"></i>cannot work <i style="background:var(--mark)"></i>all mended, all equal
${leadershipsOf(history).length > 0 ? '<i style="background:var(--leader)"></i>leads the Raft group' : ''}
</span>
</nav>
<h2>Operations a second, by server</h2>
${run.servers.map((server) => lane(server, `operations a second on ${server}`)).join('\n')}
${history.raft.length > 0 ? `<h2>Strong group</h2>${lane('term', 'Raft term of each server')}${lane('commit', 'commit index of each server')}` : ''}
<h2>Latency</h2>
${lane('ms', 'latency of successful operations over time')}
<p class="help">Drag over a chart: zoom. A fault in the list shows its time.</p>
<h2>Accepted during faults</h2>
<div class="scroll" id="accepted" tabindex="0">${acceptedTable(history)}</div>
<h2>Why operations were refused</h2>
<div class="scroll" id="refusals" tabindex="0">${refusalsTable(history)}</div>
<h2>Conservation ledger</h2>
<div class="scroll" id="ledger" tabindex="0">${ledgerTable(history)}</div>
</section>
<aside>
<h2>Faults (${faults.length})</h2>
<ol>${faults.map(({ title: name, start, end, effects }, index) => `<li><button data-fault="${index}">${escapeHtml(`${seconds(start)} to ${seconds(end)}: ${name} (${effects.join(', ') || 'no effect seen'})`)}</button></li>`).join('\n')}</ol>
<h2>Checks</h2>
<ul class="checks">${checks.map(checkItem).join('\n')}</ul>
</aside>
</main>
<script type="application/json" id="data">${dataOf(history)}</script>
<script>${plotter.script}</script>
<script>${PAGE_SCRIPT}</script>
</html>
`
}

function factsOf(history: History): Record<string, string> {
  const { run, faults } = history
  const { backlogMs, rested, converged } = run
  const attempts = attemptsOf(history)
  const countOf = (wanted: string) =>
    attempts.filter(({ outcome }) => outcome === wanted).length.toLocaleString('en')
  const isEqual = rested !== undefined && converged !== undefined
  return {
    servers: String(run.servers.length),
    over: run.backend ?? 'links',
    ...(run.players && { players: `${run.players.names.length}, saved in ${run.players.saves}` }),
    seed: String(run.seed),
    operations: attempts.length.toLocaleString('en'),
    accepted: countOf('ok'),
    refused: countOf('failed'),
    unknown: countOf('unknown'),
    faults: String(faults.length),
    ...(backlogMs !== undefined && { "hubs' backlog": `${Math.round(backlogMs).toLocaleString('en')} ms` }),
    'equal after': isEqual ? `${Math.round(converged - rested).toLocaleString('en')} ms` : 'never',
  }
}

function fact([name, value]: [string, string]): string {
  return `<div><dt>${escapeHtml(name)}</dt><dd>${escapeHtml(value)}</dd></div>`
}

function checkItem({ name, verdict, checked, findings }: CheckResult): string {
  const lines = findings.slice(0, MAX_FINDINGS).map(({ text }) => `<li>${escapeHtml(text)}</li>`)
  if (findings.length > MAX_FINDINGS) lines.push(`<li>and ${findings.length - MAX_FINDINGS} more</li>`)
  const details = lines.length > 0 ? `<ul>${lines.join('')}</ul>` : ''
  const count = checked.toLocaleString('en')
  return `<li><b class="${verdict}">${WORDS[verdict]}</b> ${escapeHtml(name)} (${count})${details}</li>`
}

function acceptedTable(history: History): string {
  const { run, faults } = history
  const rows = acceptedDuringFaults(history).map((row, index) => {
    const cells = row.map(({ ok, all }, column) => {
      const side = sideOf(faults[index]!, run.servers[column]!)
      const count = all === 0 ? '–' : `${ok} of ${all}`
      return side ? `<td class="side-${side}">${count} <small>side ${side}</small></td>` : `<td>${count}</td>`
    })
    return `<tr><th scope="row">${escapeHtml(faults[index]!.title)}</th>${cells.join('')}</tr>`
  })
  const head = run.servers.map((server) => `<th scope="col">${escapeHtml(server)}</th>`)
  return `<table><tr><th scope="col">while</th>${head.join('')}</tr>${rows.join('\n')}</table>`
}

function refusalsTable(history: History): string {
  const rows = refusalsOf(history).map(({ code, count, duringFaults, reason, types }) => {
    const cells = [count, duringFaults, escapeHtml(types.join(', '))].map((cell) => `<td>${cell}</td>`)
    return `<tr><th scope="row">${escapeHtml(reason ? `${code}: ${reason}` : code)}</th>${cells.join('')}</tr>`
  })
  if (rows.length === 0) return 'No operation was refused.'
  const head = ['reason', 'refused', 'during faults', 'operations'].map(
    (name) => `<th scope="col">${name}</th>`,
  )
  return `<table><tr>${head.join('')}</tr>${rows.join('\n')}</table>`
}

function ledgerTable(history: History): string {
  const rows = ledgerOf(history).map(({ least, most, name, putIn, shown, takenOut }) => {
    const ends = shown.map((count) =>
      count < least || count > most ? `<b class="fail">${count} (wrong)</b>` : count,
    )
    const cells = [putIn, takenOut, least === most ? least : `${least} to ${most}`, ...ends]
    return `<tr><th scope="row">${escapeHtml(name)}</th>${cells.map((cell) => `<td>${cell}</td>`).join('')}</tr>`
  })
  const head = ['items', 'put in', 'taken out', 'must be', ...history.reads.map(({ server }) => server)]
  return `<table><tr>${head.map((name) => `<th scope="col">${escapeHtml(name)}</th>`).join('')}</tr>${rows.join('\n')}</table>`
}

function dataOf(history: History): string {
  const { run, faults } = history
  const { times, servers, median, slowest } = timeSeriesOf(history)
  const data = {
    times,
    servers: run.servers,
    rates: servers.map(({ ok, failed, unknown }) => [ok, failed, unknown]),
    raft:
      history.raft.length > 0
        ? [raftSeriesOf(history, times, 'term'), raftSeriesOf(history, times, 'commit')]
        : [],
    latency: [median, slowest],
    marks: [run.rested, run.converged].flatMap((time) => (time === undefined ? [] : [time / 1000])),
    leaders: leadershipsOf(history).map(({ server, start, end }) => [server, start / 1000, end / 1000]),
    faults: faults.map(({ start, end, servers: concerned, down, sides = [] }) => ({
      start: start / 1000,
      end: end / 1000,
      servers: concerned,
      down,
      sides,
    })),
  }
  // Inside a script element only '<' could end the data early.
  return JSON.stringify(data).replaceAll('<', '\\u003c')
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}
