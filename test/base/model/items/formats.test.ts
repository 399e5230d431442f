import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import {
  canonicalItemKey,
  gameText,
  type ItemKey,
  itemFromJson,
  itemFromNbt,
  itemFromPaper,
  itemToNbt,
  MINECRAFT_TYPES,
} from '../../../../src/index.js'
import { ROOT } from '../../../project.js'

const PAGES = ['docs/internals/item-formats.md', 'docs/guide/items.md'].map((page) =>
  readFileSync(join(ROOT, page), 'utf8'),
)
const READERS: Record<string, (example: string) => string | ItemKey> = {
  text: (example) => example,
  itemFromNbt: (example) => itemFromNbt(JSON.parse(example)),
  itemFromJson: (example) => itemFromJson(JSON.parse(example), MINECRAFT_TYPES),
  itemFromPaper: (example) => itemFromPaper(JSON.parse(example)),
}

function rowsUnder(heading: string): { form: string; read: () => string; expected: string }[] {
  const sections = PAGES.flatMap((page) => page.split('\n## ')).filter((each) => each.startsWith(heading))
  const rows = sections.flatMap((section) => section.match(/^\| .*/gm)!.slice(2))
  return rows.map((row) => {
    const [form, reader, example, expected] = row.slice(2, -2).replaceAll('`', '').split(' | ')
    return { form: form!, read: () => canonicalItemKey(READERS[reader!]!(example!)), expected: expected! }
  })
}

t.test('each form in the manual has the key shown, and can be written again', async (t) => {
  const rows = rowsUnder('Forms that are read')
  t.ok(rows.length > 20)
  for (const { form, read, expected } of rows) {
    t.equal(read(), expected, form)
    for (const written of [expected, gameText(expected), itemFromNbt(itemToNbt(expected))])
      t.equal(canonicalItemKey(written), expected, form)
  }
})

t.test('each refused form in the manual is named by its error', async (t) => {
  const rows = rowsUnder('Forms that are refused')
  t.ok(rows.length > 10)
  for (const { form, read, expected } of rows)
    t.throws(read, { name: 'InvalidArgumentError', message: expected }, form)
})

t.test('the numbers of 1.21.5 at their edges', async (t) => {
  const value = (word: string) => canonicalItemKey(`a:b{x:${word}}`).slice('a:b{x:'.length, -1)
  const read = {
    '0b': 'false',
    '0b1b': 'true',
    '0x1b': '27',
    '0x1ub': 'true',
    '0xA_Bs': '171s',
    '0xFFFFFFFFFFFFFFFFL': '-1L',
    '1_0.2_5f': '10.25f',
    '[L;0xFFFFFFFF]': '[L;4294967295L]',
    TRUE: 'true',
    'bool(0.0)': 'false',
    '[{"":1},{"":2}]': '[{"":1},{"":2}]',
    '[{"":1},{"":"a"}]': '[1,"a"]',
  }
  for (const [word, expected] of Object.entries(read)) t.equal(value(word), expected, word)
  const refused = [
    '256ub',
    '-1ub',
    '-0x1',
    '0x100000000',
    '0xFFsb',
    '1_',
    '0x',
    'bool("a")',
    'uuid(1)',
    'f(1)',
    '[1:5]',
  ]
  for (const word of refused) t.throws(() => value(word), { name: 'InvalidArgumentError' }, word)
})

t.test("Paper's map is not mistaken for plain JSON", async (t) => {
  const map = { id: 'bow', components: { damage: '5' }, schema_version: 1 }
  t.equal(canonicalItemKey(itemFromJson(map)), 'minecraft:bow{damage:5}')
})

t.test('an id with capitals is written as its game spells it', async (t) => {
  t.equal(canonicalItemKey('Anomaly_Core', 'hytale'), canonicalItemKey('hytale:"Anomaly_Core"'))
  t.same(itemToNbt('hytale:Anomaly_Core').value.id, { type: 'string', value: 'hytale:Anomaly_Core' })
})
