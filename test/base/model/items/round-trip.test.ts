import fc from 'fast-check'
import t from 'tap'
import { prepareItem } from '../../../../src/base/model/items/item-key.js'
import {
  canonicalItemKey,
  gameText,
  type ItemTypes,
  itemFromJson,
  itemFromNbt,
  itemToJson,
  itemToNbt,
  MINECRAFT_TYPES,
  type NbtTag,
} from '../../../../src/index.js'
import { CORPUS } from './corpus.js'

const byte = fc.integer({ min: -128, max: 127 })
const long = fc.tuple(fc.oneof(fc.constant(0), fc.integer()), fc.integer())
const few = <T>(element: fc.Arbitrary<T>, minLength = 0) => fc.array(element, { minLength, maxLength: 3 })
const NUMBERS = {
  byte,
  short: fc.integer({ min: -32768, max: 32767 }),
  int: fc.integer(),
  long,
  float: fc.float(),
  double: fc.double(),
  byteArray: few(byte),
  intArray: few(fc.integer()),
  longArray: few(long),
}
const text = fc.oneof(
  fc.string({ maxLength: 6, unit: 'grapheme' }),
  fc.constantFrom('{a:1}', '"\\\n', '\ufeff'),
)
const name = fc.constantFrom(
  ...[
    '',
    '',
    'a',
    'Damage',
    'minecraft:a',
    '!a',
    'a/b',
    'x:y',
    'custom_data',
    '@tag',
    '@Damage',
    '__proto__',
    'é ',
  ],
)

/** The payloads of each NBT type, nested up to `depth` levels, in the form of prismarine-nbt. */
function payloads(depth: number): [string, fc.Arbitrary<unknown>][] {
  const leaves: [string, fc.Arbitrary<unknown>][] = [...Object.entries(NUMBERS), ['string', text]]
  if (depth === 0) return leaves
  const inner = payloads(depth - 1)
  const lists = inner.map(([type, payload]) => few(payload, 1).map((value) => ({ type, value })))
  const list = fc.oneof(fc.constant({ type: 'end', value: [] }), ...lists)
  const tag = fc.oneof(...inner.map(([type, payload]) => payload.map((value) => ({ type, value }))))
  const compound = few(fc.tuple(name, tag)).map((fields) => Object.fromEntries(fields))
  const nested: typeof leaves = [
    ['list', list],
    ['compound', compound],
  ]
  return [...leaves, ...nested, ...nested, ...nested, ...nested]
}

const data = payloads(4).at(-1)![1] as fc.Arbitrary<Record<string, NbtTag>>

function oldStack(tag: Record<string, NbtTag>, count = 1): NbtTag & { name: string } {
  const fields = { id: { type: 'string', value: 'minecraft:stick' }, Count: { type: 'byte', value: count } }
  const value = Object.keys(tag).length === 0 ? fields : { ...fields, tag: { type: 'compound', value: tag } }
  return { type: 'compound', name: '', value }
}

/** Orders fields and spells out the numbers that JSON cannot hold, so that two tags can be compared as strings. */
function exact(tag: unknown): string {
  return JSON.stringify(tag, (_name, value) => {
    if (typeof value === 'number') return Object.is(value, -0) ? '-0' : String(value)
    const isObject = typeof value === 'object' && !Array.isArray(value)
    return isObject ? Object.entries(value).sort(([left], [right]) => (left < right ? -1 : 1)) : value
  })
}

t.test('any stack with a tag comes back from its key unchanged', async (t) => {
  fc.assert(
    fc.property(data, fc.integer({ min: 1, max: 64 }), (tag, count) => {
      const stack = oldStack(tag, count)
      const { text } = prepareItem(itemFromNbt(stack))
      return (
        prepareItem(text).text === text && exact(itemToNbt(text, { count, notation: 'tag' })) === exact(stack)
      )
    }),
    { numRuns: 2_000 },
  )
  t.strictSame(itemToNbt('stick', { notation: 'tag', count: 64n }), oldStack({}, 64))
})

t.test('all that gameText and itemToNbt write is read back', async (t) => {
  fc.assert(
    fc.property(data, (tag) => {
      const key = canonicalItemKey(itemFromNbt(oldStack(tag)))
      const item = prepareItem(itemFromNbt(oldStack(tag)))
      const written = [gameText(item), gameText(item, 'tag'), itemFromNbt(itemToNbt(item))]
      return written.every((each) => canonicalItemKey(each) === key)
    }),
    { numRuns: 2_000 },
  )
  for (const [shape, text] of Object.entries(CORPUS))
    t.equal(canonicalItemKey(itemFromNbt(itemToNbt(text))), canonicalItemKey(text), shape)
})

t.test('itemToJson undoes itemFromJson, also through a JSON text', async (t) => {
  const finite = { noNaN: true, noDefaultInfinity: true }
  const numbers = { ...NUMBERS, float: fc.float(finite), double: fc.double(finite) }
  const field = fc.oneof(
    ...Object.entries(numbers).map(([type, number]: [string, fc.Arbitrary<unknown>]) => {
      const one = fc.oneof(number, fc.record({ inner: number, label: text, flag: fc.boolean() }))
      const value = type.endsWith('Array') ? one : fc.oneof(one, few(one))
      return fc.record({ type: fc.constant(type as ItemTypes), value })
    }),
  )
  const fields = fc.dictionary(fc.constantFrom('a', 'b:c', 'Damage', 'custom_data'), field)
  fc.assert(
    fc.property(fields, fc.constantFrom('tag', 'components'), (given, notation) => {
      const pick = (part: 'type' | 'value') =>
        Object.fromEntries(Object.entries(given).map(([name, each]) => [name, each[part]]))
      const types = pick('type') as Record<string, ItemTypes>
      const item = prepareItem(
        itemFromJson(JSON.parse(JSON.stringify({ id: 'a:b', [notation]: pick('value') })), types),
      )
      const written = JSON.parse(JSON.stringify(itemToJson(item, types, { notation })))
      return canonicalItemKey(itemFromJson(written, types)) === item.key
    }),
    { numRuns: 1_000 },
  )
  t.strictSame(
    itemToJson('bow[damage=5,custom_data={at:5L},food={saturation:0.05f}]', MINECRAFT_TYPES, { count: 3 }),
    {
      id: 'minecraft:bow',
      count: 3,
      components: {
        'minecraft:custom_data': '{at:5L}',
        'minecraft:damage': 5,
        'minecraft:food': { saturation: 0.05 },
      },
    },
  )
})

t.test('what a form cannot hold is refused', async (t) => {
  const refused: [() => unknown, RegExp][] = [
    [() => itemToNbt('a:b{n:3000000000}'), /3000000000 does not fit 32 bits/],
    [() => itemToNbt('stone', { notation: 'tag', count: 128 }), /1 to 127 items, not 128/],
    [() => itemToNbt('stone', { count: 0 }), /count: a stack holds 1 to/],
    [() => itemToNbt('stone', { notation: 'nbt' as never }), /'components' or 'tag' expected/],
    [() => itemToNbt('stone', { amount: 2 } as never), /amount/],
    [() => itemToNbt('{id:wool,Damage:1s}', { notation: 'components' }), /use the notation 'tag'/],
    [() => itemToNbt('wool{"@Damage":5}'), /reserved names/],
    [() => itemToJson('bow{a:{b:5s}}'), /a.b: JSON would lose the type 'short'/],
    [() => itemToJson('bow{a:NaNf}', { a: 'float' }), /JSON cannot hold NaNf/],
    [() => itemToJson('bow{a:[]}', { a: 'intArray' }), /read back as another item/],
    [() => gameText('bow{Damage:5}', 'components'), /"Damage" cannot be written as a component/],
  ]
  for (const [write, message] of refused)
    t.throws(write, { name: 'InvalidArgumentError', message }, String(message))
})
