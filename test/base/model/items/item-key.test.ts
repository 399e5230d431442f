import fc from 'fast-check'
import t from 'tap'
import { InvalidArgumentError } from '../../../../src/base/model/errors.js'
import { floatOfText, shortestOfFloat } from '../../../../src/base/model/items/float-text.js'
import {
  canonicalItemKey,
  MAX_ITEM_KEY_LENGTH,
  parseItemKey,
} from '../../../../src/base/model/items/item-key.js'
import { MAX_ITEM_DEPTH } from '../../../../src/base/model/items/item-scanner.js'
import { ItemNumber, type ItemValue } from '../../../../src/base/model/items/item-value.js'

const key = fc.oneof(
  fc.constantFrom('damage', 'name', '__proto__', 'constructor', 'mod:lore', '1', 'ä b', 'a\nb', '\u2028'),
  fc.string({ minLength: 1, maxLength: 6, unit: 'grapheme' }),
)
const { value } = fc.letrec<{ value: ItemValue }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3, withCrossShrink: true },
    fc.string({ maxLength: 8, unit: 'grapheme' }),
    fc.string({ maxLength: 4, unit: 'binary' }).filter((text) => !/[\ud800-\udfff]/u.test(text)),
    fc.boolean(),
    fc.maxSafeInteger().map((number) => (number === 0 ? 0 : number)),
    fc.bigInt({ min: 2n ** 53n, max: 2n ** 200n }),
    fc.bigInt({ min: -(2n ** 200n), max: -(2n ** 53n) }),
    fc
      .double({ noDefaultInfinity: true, noNaN: true })
      .map((number) =>
        Number.isInteger(number) ? new ItemNumber('double', number === 0 ? 0 : number) : number,
      ),
    fc
      .float({ noDefaultInfinity: true, noNaN: true })
      .map((number) => new ItemNumber('float', number === 0 ? 0 : number)),
    fc.integer({ min: 2, max: 127 }).map((number) => new ItemNumber('byte', number)),
    fc.integer({ min: -32768, max: 32767 }).map((number) => new ItemNumber('short', number)),
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map((number) => new ItemNumber('long', number)),
    fc.int8Array({ maxLength: 3 }),
    fc.int32Array({ maxLength: 3 }),
    fc.bigInt64Array({ maxLength: 3 }),
    fc.array(tie('value'), { maxLength: 3 }),
    fc.dictionary(key, tie('value'), { maxKeys: 3, noNullPrototype: false }),
  ),
}))
const components = fc.dictionary(key, value, { maxKeys: 4, noNullPrototype: true })

/** The same value with the keys of every compound in another order. */
function reordered(given: ItemValue, random: (bound: number) => number): ItemValue {
  if (Array.isArray(given)) return given.map((element) => reordered(element, random))
  if (typeof given !== 'object' || given instanceof ItemNumber || ArrayBuffer.isView(given)) return given
  const entries = Object.entries(given)
  for (let last = entries.length - 1; last > 0; last--) {
    const other = random(last + 1)
    ;[entries[last], entries[other]] = [entries[other]!, entries[last]!]
  }
  const compound = Object.create(null)
  for (const [name, inner] of entries) compound[name] = reordered(inner, random)
  return compound
}

/** Types as text and prototypes gone, so that a deep comparison is exact. */
function plain(given: ItemValue): unknown {
  if (given instanceof ItemNumber) return { [given.type]: given.value }
  if (ArrayBuffer.isView(given)) return { [given.constructor.name]: [...(given as Int8Array)] }
  if (Array.isArray(given)) return given.map(plain)
  if (typeof given === 'object')
    return Object.entries(given)
      .map(([name, inner]) => [name, plain(inner)])
      .sort()
  return given
}

t.test('one text per item: whatever the order of its components, and reading undoes printing', async (t) => {
  fc.assert(
    fc.property(components, fc.infiniteStream(fc.nat()), (given, numbers) => {
      const random = (bound: number) => numbers.next().value! % bound
      const text = canonicalItemKey({ id: 'minecraft:stick', components: given })
      const other = reordered(given, random) as typeof given
      t.equal(canonicalItemKey({ id: 'minecraft:stick', components: other }), text)
      t.equal(canonicalItemKey(text), text)
      t.strictSame(plain(parseItemKey(text).components), plain(given))
      t.notMatch(text, /[\p{Cc}\u2028\u2029]/u)
    }),
    { numRuns: 300 },
  )
})

t.test('different items have different texts', async (t) => {
  fc.assert(
    fc.property(components, components, (left, right) => {
      const same = JSON.stringify(plain(left), asText) === JSON.stringify(plain(right), asText)
      const id = 'minecraft:stick'
      t.equal(
        canonicalItemKey({ id, components: left }) === canonicalItemKey({ id, components: right }),
        same,
      )
    }),
  )
  const texts = [1, new ItemNumber('double', 1), '1', true, [1], { a: 1 }, 1.5].map((given: ItemValue) =>
    canonicalItemKey({ id: 'a:b', components: { x: given } }),
  )
  t.same(texts, [
    'a:b{x:1}',
    'a:b{x:1.0}',
    'a:b{x:"1"}',
    'a:b{x:true}',
    'a:b{x:[1]}',
    'a:b{x:{a:1}}',
    'a:b{x:1.5}',
  ])
})

function asText(_name: string, given: unknown): unknown {
  return typeof given === 'bigint' ? `${given}n` : given
}

t.test('keys of the first version keep their text', async (t) => {
  const keys = [
    'minecraft:diamond',
    'a:b{damage:5,name:"x"}',
    'a:b{"c:d":[]}',
    'a:b{n:18446744073709551616}',
    'a:b{n:3000000000}',
    'a:b{a:true,b:false,c:1.5,d:5.0,e:1e+21,f:-2.5e-7}',
    'a:b{x:"\\n\\u2028\\"\\\\"}',
    'a:b{x:[1,"a",{}]}',
    'a:b{x:[";"]}',
  ]
  for (const key of keys) t.equal(canonicalItemKey(key), key)
  t.equal(canonicalItemKey({ id: 'a:b', components: { n: 5n } }), 'a:b{n:5}')
  t.equal(canonicalItemKey({ id: 'a:b', components: { n: -0 } }), 'a:b{n:0}')
  t.equal(canonicalItemKey({ id: 'a:b', components: {} }), 'a:b')
})

t.test('a float is the one that is nearest to the text', async (t) => {
  const middle = '1.000000059604644775390625'
  t.equal(floatOfText(middle), 1, 'the even one')
  t.equal(floatOfText(`${middle}1`), 1 + 2 ** -23, 'above the middle, though its double is the middle')
  t.equal(floatOfText(`-${middle}1`), -1 - 2 ** -23)
  t.equal(floatOfText('1.00000017881393432617187499'), 1 + 2 ** -23, 'below the next middle')
  t.equal(floatOfText('7.00649232162408535461864791644958065640130970938257885878534e-46'), 0)
  t.equal(floatOfText('7.00649232162408535461864791644958065640130970938257885878535e-46'), 2 ** -149)
  fc.assert(
    fc.property(fc.float({ noNaN: true, noDefaultInfinity: true }), (float) => {
      const shortest = shortestOfFloat(float)
      t.equal(floatOfText(String(shortest)) + 0, float + 0)
      t.ok(
        String(shortest)
          .replace(/e.*|[-.]/g, '')
          .replace(/^0+|0+$/g, '').length <= 9,
      )
    }),
  )
})

t.test('texts that mean the same item have one key', async (t) => {
  const groups: Record<string, string[]> = {
    'minecraft:stone': [
      'stone',
      'stone{}',
      'stone[]',
      '{id:stone}',
      '{id:"minecraft:stone",Count:1b}',
      'minecraft:"stone"',
    ],
    'minecraft:bow{damage:5}': [
      'bow[damage=5]',
      'minecraft:bow[minecraft:damage=5]',
      'bow[ damage = +5 , ]',
      'bow{"minecraft:damage":5}',
      '{id:"minecraft:bow",count:1,components:{"minecraft:damage":5}}',
    ],
    'minecraft:bow{"!lore":{},damage:5}': ['bow[damage=5,!lore]', 'bow[!minecraft:lore,damage=5]'],
    'minecraft:bow{a:true,b:5b,c:5s,d:5L,e:0.5f,f:5.0,g:0.5}': [
      "bow{ b : 5B, a:1b, 'c':5S, d:5l, e:.5F, f:5d, g:0.50D }",
      'bow{a:true,b:+5b,c:5s,d:5L,e:5.e-1f,f:5.,g:5e-1}',
    ],
    'minecraft:bow{a:[B;1b,0b],i:[I;-1],l:[L;5L]}': ['bow{a:[B; true, 0b,],i:[I;-1],l:[L;5]}'],
    'minecraft:bow{a:"it\'s \\"x\\"",b:"é\\n"}': [
      `bow{a:'it\\'s "x"',b:'\\u00e9\\n'}`,
      `bow{a:"it's \\"x\\"",b:"\\xe9\n"}`,
    ],
    'minecraft:bow{a:"diamond"}': ['bow{a:diamond}'],
    'rust:"Metal Pipe;2"{a:1}': [`rust:"Metal Pipe;2"{'a':1}`],
    'minecraft:"Sword{1}"': ['"Sword{1}"'],
  }
  for (const [key, texts] of Object.entries(groups)) {
    t.equal(canonicalItemKey(key), key)
    for (const text of texts) t.equal(canonicalItemKey(text), key, text)
  }
  t.equal(canonicalItemKey('stone', 'rust'), 'rust:stone')
  t.equal(canonicalItemKey('minecraft:stone', 'rust'), 'minecraft:stone')
  t.equal(canonicalItemKey({ id: 'bow', components: { 'minecraft:damage': 5 } }), 'minecraft:bow{damage:5}')
})

t.test('what is no item is refused, with the cause and the place', async (t) => {
  const deep = (depth: number) => `a:b{x:${'['.repeat(depth - 1)}${']'.repeat(depth - 1)}}`
  t.equal(canonicalItemKey(deep(100)), deep(100))
  const cyclic: Record<string, unknown> = {}
  cyclic.self = cyclic
  const refused: [unknown, RegExp][] = [
    ['', /an item id expected/],
    [':', /item id/],
    ['minecraft:', /empty part/],
    [':diamond', /empty part/],
    ['Minecraft:diamond', /quotes/],
    ['a:b:c', /characters other than/],
    ['a:b c', /characters other than/],
    ['a:b\n', /characters other than/],
    ['a\u0000:b', /characters other than/],
    ['a/b:c', /characters other than/],
    ['a:""', /empty/],
    [`a:${'b'.repeat(MAX_ITEM_KEY_LENGTH)}`, /its id has 1026 characters, at most 983/],
    ['a'.repeat(600_000), /600000 characters, at most 524288/],
    ['a:b{', /character 4: a name expected/],
    ['a:b{}}', /character 5: text after the end/],
    ['a:b{} 5', /text after the end/],
    ['a:b{x}', /character 5: ':' expected after a name, found "}"/],
    ['a:b{x:}', /character 6: a value expected/],
    ['a:b{,}', /a name expected/],
    ['a:b{x:1', /',' expected or '}' in the compound from character 3, the text ends/],
    ['a:b{x:1,x:2}', /character 8: the name "x" appears twice/],
    ['a:b{x:1,"x":2}', /twice/],
    ['a:b[x=1,minecraft:x=2]', /twice/],
    ['a:b{x:1,"minecraft:x":2}', /same name/],
    ['a:b[x:1]', /the component x:1|'=' expected/],
    ['a:b[1]', /'=' expected/],
    ['a:b{x:007}', /character 6: 007 is no number; write a number without leading zeros/],
    ['a:b{x:NaN}', /NaN is no number/],
    ['a:b{x:-Infinity}', /no number/],
    ['a:b{x:null}', /quotes/],
    ['a:b{x:200b}', /character 6: item byte: 200 does not fit 8 bits/],
    ['a:b{x:99999999999999999999L}', /64 bits/],
    ['a:b{x:1e+999}', /beyond its range/],
    ['a:b{x:1e39f}', /beyond its range/],
    ['a:b{x:"a}', /character 6: a text without its closing quote/],
    ['a:b{x:"\\q"}', /character 7: unknown escape/],
    ['a:b{x:"\\ud800"}', /lone surrogate/],
    ['a:b{x:[B;1b', /']' in the array from character 6, the text ends/],
    ['a:b{x:[B;200]}', /does not fit 8 bits/],
    ['a:b{x:[I;1.0]}', /1.0 is no int/],
    ['a:b{x:[I;a]}', /a is no int/],
    ['a:b{x:[S;1]}', /begins with \[B; \[I; or \[L;/],
    [deep(MAX_ITEM_DEPTH + 1), /nested deeper than 512/],
    ['{count:1}', /item id: text expected/],
    ['{id:stone,schema_version:1}', /pass it to itemFromPaper/],
    ['{id:stone,tag:{},components:{}}', /not both/],
    [undefined, /text or an object/],
    [null, /text or an object/],
    [5, /got the number 5/],
    [[], /text or an object/],
    [{}, /item id: text expected/],
    [{ id: 5 }, /item id: text expected/],
    [{ id: 'a:b', components: null }, /object expected/],
    [{ id: 'a:b', components: [] }, /plain object/],
    [{ id: 'a:b', component: {} }, /unknown field "component"/],
    [{ id: 'a:b', components: { x: { y: [1, undefined] } } }, /at x.y\[1\]: a value of type undefined/],
    [{ id: 'a:b', components: { x: null } }, /null is no item data/],
    [{ id: 'a:b', components: { x: Number.NaN } }, /NaN is no number/],
    [{ id: 'a:b', components: { x: 2 ** 53 } }, /safe integers/],
    [{ id: 'a:b', components: { x: new Date(0) } }, /plain object/],
    [{ id: 'a:b', components: { x: () => 1 } }, /type function/],
    [{ id: 'a:b', components: { x: 2n ** 1024n } }, /1024 bits/],
    [{ id: 'a:b', components: { x: '\ud800' } }, /lone surrogate/],
    [{ id: 'a:b', components: new Map() }, /plain object/],
    [{ id: 'a:b', components: { x: new Array(3e5) } }, /type undefined/],
    [{ id: 'a:b', components: { x: new Int8Array(6e5) } }, /longer than 524288/],
    [{ id: 'a:b', components: cyclic }, /nested deeper than 512/],
  ]
  for (const [input, message] of refused) {
    const shown = typeof input === 'string' ? input.slice(0, 80) : String(message)
    t.throws(() => canonicalItemKey(input as string), InvalidArgumentError, shown)
    t.throws(() => canonicalItemKey(input as string), { message }, shown)
  }
  t.throws(() => parseItemKey(5 as never), InvalidArgumentError)
  t.throws(() => new ItemNumber('float', 1e39), InvalidArgumentError)
  t.throws(() => new ItemNumber('byte', 1.5), InvalidArgumentError)
  t.throws(() => new ItemNumber('nibble' as never, 1), InvalidArgumentError)
})

t.test('arbitrary text is refused or has a canonical form', async (t) => {
  const text = fc.array(
    fc.constantFrom(
      'a:b',
      '{',
      '}',
      '[',
      ']',
      ',',
      ':',
      '"',
      '\\',
      'x',
      '1',
      '-',
      '.',
      'e+',
      '"k"',
      "'",
      ' ',
      'B;',
      '1b',
      '0.5f',
      '=',
    ),
  )
  fc.assert(
    fc.property(text, (parts) => {
      try {
        const canonical = canonicalItemKey(`a:b{${parts.join('')}`)
        t.equal(canonicalItemKey(canonical), canonical)
      } catch (error) {
        t.ok(error instanceof InvalidArgumentError, String(error))
      }
    }),
    { numRuns: 2000 },
  )
})

t.test('a numeric id is refused with an example of a key', async (t) => {
  t.throws(() => canonicalItemKey(1 as never), {
    code: 'INVALID_ARGUMENT',
    message: "item key: got the number 1, but a key is a text such as 'game:1'",
  })
})
