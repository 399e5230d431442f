import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { matchesIn } from '../../matches-in.js'
import { ROOT } from '../../project.js'

const ROOM = join(ROOT, 'src/consensus/raft')

function sources(): string[] {
  return readdirSync(ROOM, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .sort()
}

/** What is not a function of its arguments. */
const FORBIDDEN: readonly [string, RegExp][] = [
  ['the clock', /\bDate\b|\bperformance\b|\bhrtime\b/],
  ['chance', /Math\.random|\bcrypto\b/],
  ['timers', /\bset(Timeout|Interval|Immediate)\b|\bqueueMicrotask\b|\bnextTick\b/],
  ['waiting', /\basync\b|\bawait\b|\bPromise\b/],
  ['the process', /\bprocess\.|\bconsole\.|\bglobalThis\b/],
]

/** Besides its own files the core imports errors, branded numbers, the reader of tuples and their type. */
const ALLOWED_IMPORT =
  /^(\.\/|\.\.\/)+(base\/model\/(?:brand|errors)\.js|base\/codec\/(?:tuple-reader|wire-value)\.js|kv\/[a-z-]+\.js|[a-z-]+\.js)$/

function code(text: string): string {
  return text.replace(/\/\*[\s\S]*?\*\/|\/\/.*$/gm, '')
}

t.test('the Raft core touches no clock, chance, timer, file or socket', async (t) => {
  const names = sources()
  t.ok(names.length > 15, 'the files are found')
  const read = (name: string) => code(readFileSync(join(ROOM, name), 'utf8'))
  for (const name of names) {
    const text = read(name)
    for (const [what, pattern] of FORBIDDEN) t.notMatch(text, pattern, `${name} touches ${what}`)
  }
  for (const [name, source] of matchesIn(names, read, /\bfrom\s+'([^']+)'|\bimport\(/g))
    t.match(source, ALLOWED_IMPORT, `${name} imports ${source}`)
})

t.test('the check itself can see', async (t) => {
  t.match('const now = Date.now()', FORBIDDEN[0]![1])
  t.notMatch("'../../base/ports/environment.js'", ALLOWED_IMPORT)
  t.notMatch('node:fs', ALLOWED_IMPORT)
  t.notMatch('../../mesh/link/link.js', ALLOWED_IMPORT)
  t.match('../../base/model/errors.js', ALLOWED_IMPORT)
})
