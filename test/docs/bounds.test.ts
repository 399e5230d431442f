import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ROOT } from '../project.js'
import { holdTables, table } from './tables.js'

const DOCUMENT = 'docs/internals/bounds.md'
/** They end with the command or the run that they belong to. */
const SHORT_LIVED = /^(simulation|virtual|testing|chaos|cli|terminal)\//
const COLLECTION =
  /^ {2}(?:private |readonly |#)*(\w+)(?:: [^=\n]*)?\s*= (?:new (?:Map|Set|WeakMap|WeakValues)|Object\.create)\b/gm
const BOUND = /(?:\/\*\*((?:(?!\*\/).)*)\*\/\n)?export const (MAX_\w+|\w+_LIMITS)\b/gs

const SOURCES = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts'))
  .map((name) => name.replaceAll('\\', '/'))
  .sort()
const textOf = (source: string) => readFileSync(join(ROOT, 'src', source), 'utf8')

t.test('every collection that outlives a call says what removes an entry', async (t) => {
  const rows = [
    ...readFileSync(join(ROOT, DOCUMENT), 'utf8').matchAll(/^\| `([\w/-]+\.ts)`: (.*?) \|.* (\S+) \|$/gm),
  ]
  const documented = rows.flatMap(([, file, fields]) =>
    [...fields!.matchAll(/`(\w+)`/g)].map(([, field]) => `${file} ${field}`),
  )
  const found = SOURCES.filter((source) => !SHORT_LIVED.test(source)).flatMap((source) =>
    [...textOf(source).matchAll(COLLECTION)].map(([, field]) => `${source} ${field}`),
  )
  t.ok(found.length > 100, `${found.length} collections`)
  t.same([...new Set(found)].sort(), documented.sort())
  for (const [, file, , shownBy] of rows) t.ok(existsSync(join(ROOT, shownBy!)), `${file}: ${shownBy}`)
})

t.test('every exported bound is listed with its value', async (t) => {
  const rows: string[][] = []
  for (const source of SOURCES) {
    if (/^(simulation|virtual)\//.test(source)) continue
    for (const [, comment = '', name] of textOf(source).matchAll(BOUND)) {
      const module = await import(
        new URL(`../../src/${source.replace(/\.ts$/, '.js')}`, import.meta.url).href
      )
      const meaning = comment.replace(/\s*\n \*\s*/g, ' ').trim()
      rows.push([`\`${name}\``, textOfValue(module[name!]), meaning, `\`${source}\``])
    }
  }
  t.ok(rows.length > 100, `${rows.length} bounds`)
  holdTables(t, DOCUMENT, { bounds: table(['constant', 'value', 'what it bounds', 'where'], rows) })
})

function textOfValue(value: number | bigint | Readonly<Record<string, number>>): string {
  if (typeof value !== 'object') return value.toLocaleString('en-US')
  return Object.entries(value)
    .map(([name, each]) => `${name} ${each.toLocaleString('en-US')}`)
    .join('; ')
}
