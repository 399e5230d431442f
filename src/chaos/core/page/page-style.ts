/** Style sheet of the report. Its colours and sizes are those of the simulator's page, with dark ones next to them. */
export const PAGE_STYLE = `
:root { color-scheme: light dark; font: 14px/1.45 system-ui, sans-serif; color: var(--ink); background: var(--paper);
  --ink: #1c2430; --paper: #fff; --faint: #5b6675; --line: #d8dde5; --button: #f5f7fa; --edge: #b6bfcc;
  --ok: #2e7d32; --failed: #e65100; --unknown: #c62828; --wash-ok: #e9f6ec; --wash-failed: #fdecea; --wash-unknown: #fff4e0;
  --median: #1565c0; --slowest: #ad1457; --shade: #f6c6c6; --side: #b9d3f5; --down: #9aa4b2; --mark: #6a1b9a; --leader: #00838f }
@media (prefers-color-scheme: dark) { :root {
  --ink: #e4e8ee; --paper: #14181f; --faint: #9aa5b5; --line: #303947; --button: #222934; --edge: #46505f;
  --ok: #66bb6a; --failed: #ffa040; --unknown: #ef6c6c; --wash-ok: #16301b; --wash-failed: #3a1a1a; --wash-unknown: #382a10;
  --median: #64b0f5; --slowest: #f078a8; --shade: #7a3b3b; --side: #34557f; --down: #5c6675; --mark: #c58be0; --leader: #4dd0e1 } }
body { margin: 0 }
header { padding: 12px 20px; border-bottom: 1px solid var(--line) }
h1 { font-size: 18px; margin: 0 0 6px }
h2 { font-size: 14px; margin: 16px 0 6px }
h2:first-child { margin-top: 0 }
.verdict { margin: 0 0 8px; padding: 6px 10px; border-radius: 4px; overflow-wrap: anywhere }
.fail { background: var(--wash-failed); border-left: 4px solid var(--unknown) }
.pass { background: var(--wash-ok); border-left: 4px solid var(--ok) }
.unknown { background: var(--wash-unknown); border-left: 4px solid var(--failed) }
dl { display: flex; flex-wrap: wrap; gap: 4px 24px; margin: 0 }
dl div { display: flex; gap: 6px }
dt, .help, .lane h3, .legend { color: var(--faint) }
dd { margin: 0; font-variant-numeric: tabular-nums }
main { display: flex; gap: 24px; padding: 12px 20px }
.charts { flex: 1; min-width: 0 }
nav { display: flex; flex-wrap: wrap; gap: 8px; align-items: center; margin-bottom: 6px }
button { font: inherit; color: inherit; padding: 2px 10px; border: 1px solid var(--edge); border-radius: 4px;
  background: var(--button); cursor: pointer }
button:hover { border-color: var(--ink) }
:focus-visible { outline: 2px solid var(--median); outline-offset: 1px }
.legend { font-size: 12px }
.legend i { display: inline-block; width: 14px; height: 10px; margin: 0 2px 0 6px }
.lane { display: flex; align-items: center; border-top: 1px solid var(--line) }
.lane h3 { flex: 0 0 56px; font-size: 12px; font-weight: 600; margin: 0; overflow-wrap: anywhere }
.chart { flex: 1; min-width: 0 }
.help { font-size: 12px; margin: 4px 0 }
aside { width: 380px; max-height: 92vh; overflow: auto }
ol, ul { margin: 0; padding-left: 24px }
li { overflow-wrap: anywhere }
aside ol { max-height: 45vh; overflow: auto }
aside ol button { vertical-align: top; width: 100%; text-align: left; border: 0; background: none; padding: 1px 4px; font-size: 12px }
.checks { list-style: none; padding: 0 }
.checks li { margin-bottom: 4px }
.checks ul { font-size: 12px }
b.pass, b.fail, b.unknown { background: none; border: 0 }
b.pass { color: var(--ok) } b.fail { color: var(--unknown) } b.unknown { color: var(--failed) } b.none { color: var(--faint) }
.scroll { overflow-x: auto }
table { border-collapse: collapse; font-size: 12px; font-variant-numeric: tabular-nums }
.scroll th, .scroll td { border-bottom: 1px solid var(--line); border-left: 1px solid var(--line); padding: 2px 12px; text-align: right; vertical-align: top; white-space: nowrap }
.scroll th:first-child { border-left: 0; padding-left: 0; text-align: left; font-weight: 400; white-space: normal; min-width: 160px }
.side-A { box-shadow: inset 0 -3px var(--shade) } .side-B { box-shadow: inset 0 -3px var(--side) }
small { color: var(--faint) }
.u-legend { font-size: 12px }
@media (max-width: 900px) { main { flex-direction: column; padding: 12px } aside { width: auto; max-height: none } header { padding: 12px } }
`
