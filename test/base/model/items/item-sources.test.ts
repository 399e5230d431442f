import t from 'tap'
import { InvalidArgumentError } from '../../../../src/base/model/errors.js'
import { gameText } from '../../../../src/base/model/items/game-text.js'
import { itemFromJson, itemFromPaper } from '../../../../src/base/model/items/item-from-json.js'
import { itemFromNbt, type NbtTag } from '../../../../src/base/model/items/item-from-nbt.js'
import { canonicalItemKey } from '../../../../src/base/model/items/item-key.js'
import { MINECRAFT_TYPES } from '../../../../src/base/model/items/minecraft-types.js'

const SWORD =
  'minecraft:iron_sword{attribute_modifiers:[{amount:5.0,id:"a:b"}],custom_data:{at:[L;4294967297L],owner:5L,speed:0.05f},damage:5}'

t.test('one item from every source has one key', async (t) => {
  const sources = {
    command: canonicalItemKey(
      'iron_sword[damage=5,custom_data={owner:5L,speed:.05f,at:[L;4294967297]},attribute_modifiers=[{id:"a:b",amount:5d}]]',
    ),
    paper: canonicalItemKey(
      itemFromPaper({
        DataVersion: 4189,
        schema_version: 1,
        id: 'minecraft:iron_sword',
        count: 3,
        components: {
          'minecraft:damage': '5',
          'minecraft:custom_data': '{owner:5L,speed:0.05f,at:[L;4294967297L]}',
          'minecraft:attribute_modifiers': '[{amount:5.0d,id:"a:b"}]',
        },
      }),
    ),
    json: canonicalItemKey(
      itemFromJson(
        {
          id: 'minecraft:iron_sword',
          count: 3,
          components: {
            'minecraft:damage': 5,
            'minecraft:custom_data': { owner: [0, 5], speed: 0.05, at: [[1, 1]] },
            'minecraft:attribute_modifiers': [{ id: 'a:b', amount: 5 }],
          },
        },
        { ...MINECRAFT_TYPES, custom_data: { owner: 'long', speed: 'float', at: 'longArray' } },
      ),
    ),
    nbt: canonicalItemKey(
      itemFromNbt(
        compound({
          id: { type: 'string', value: 'minecraft:iron_sword' },
          count: { type: 'int', value: 3 },
          components: compound({
            'minecraft:damage': { type: 'int', value: 5 },
            'minecraft:custom_data': compound({
              owner: { type: 'long', value: [0, 5] },
              // What a reader of floats gives.
              speed: { type: 'float', value: Math.fround(0.05) },
              at: { type: 'longArray', value: [4294967297n] },
            }),
            'minecraft:attribute_modifiers': {
              type: 'list',
              value: {
                type: 'compound',
                value: [{ id: { type: 'string', value: 'a:b' }, amount: { type: 'double', value: 5 } }],
              },
            },
          }),
        }),
      ),
    ),
  }
  for (const [source, key] of Object.entries(sources)) t.equal(key, SWORD, source)
})

function compound(value: Record<string, NbtTag>): NbtTag {
  return { type: 'compound', value }
}

t.test('an item before 1.20.5 has a tag', async (t) => {
  const key = 'minecraft:bow{Damage:5,Unbreakable:true}'
  const tag = compound({ Damage: { type: 'int', value: 5 }, Unbreakable: { type: 'byte', value: 1 } })
  const stack = { id: { type: 'string', value: 'minecraft:bow' }, Count: { type: 'byte', value: 1 }, tag }
  t.equal(canonicalItemKey(itemFromNbt(compound(stack))), key)
  t.equal(
    canonicalItemKey(
      itemFromJson({ id: 'bow', Count: 1, tag: { Damage: 5, Unbreakable: true } }, { Damage: 'int' }),
    ),
    key,
  )
  t.equal(canonicalItemKey('{id:"minecraft:bow",Count:1b,tag:{Unbreakable:1b,Damage:5}}'), key)
  t.equal(canonicalItemKey('bow{Unbreakable:1b,Damage:5}'), key)
})

t.test('a number of plain JSON without a type is refused', async (t) => {
  const refused: [() => unknown, RegExp][] = [
    [
      () => itemFromJson({ id: 'bow', components: { custom_data: { a: [{ b: 5 }] } } }),
      /custom_data.a.0.b: 5 has lost its type/,
    ],
    [() => itemFromJson({ id: 'bow', components: { flags: [true] } }), /flags: a list or an array/],
    [
      () => itemFromJson({ id: 'bow', components: { damage: 5.5 } }, MINECRAFT_TYPES),
      /damage: item int: a whole number/,
    ],
    [() => itemFromJson({ id: 'bow', components: { x: 5 } }, { x: 'intArray' }), /a list expected/],
    [() => itemFromJson({ id: 'bow', components: { x: null } }), /null is no item data/],
    [
      () => itemFromJson({ id: 'bow', components: { x: 5 } }, { x: 'number' as never }),
      /unknown type number/,
    ],
    [() => itemFromJson('bow'), /an object with id/],
    [() => itemFromJson({ id: 'bow', colour: 5 }), /no field "colour"/],
    [() => itemFromPaper({ id: 'bow', components: { damage: 5 } }), /damage: text expected/],
    [
      () => itemFromPaper({ id: 'bow', components: { damage: '5 5' } }),
      /character 2: text after the value of damage/,
    ],
    [() => itemFromNbt({ type: 'int', value: 5 }), /a compound expected/],
    [() => itemFromNbt({ type: 'compound', value: { id: 'bow' } }), /id has no type/],
    [() => itemFromNbt(compound({ id: { type: 'long', value: [1] } })), /a long is/],
    [() => itemFromNbt(compound({ id: { type: 'uuid', value: 1 } })), /no value of type uuid/],
  ]
  for (const [read, message] of refused) {
    t.throws(read, InvalidArgumentError, String(message))
    t.throws(read, { message }, String(message))
  }
})

t.test('an item is shown as the commands of the game take it', async (t) => {
  const texts: [string, string][] = [
    ['stone', 'minecraft:stone'],
    ['bow[damage=5,!lore]', 'minecraft:bow[!lore,damage=5]'],
    ['bow{Damage:5}', 'minecraft:bow{Damage:5}'],
    [`bow{display:{Name:'"x"'}}`, 'minecraft:bow{display:{Name:"\\"x\\""}}'],
    ['bow[a:b={x:1e21,y:0.5,z:5.0f,n:"a\nb"}]', 'minecraft:bow[a:b={n:"a\nb",x:1e+21d,y:0.5d,z:5.0f}]'],
    ['rust:"Metal Pipe"', 'rust:"Metal Pipe"'],
  ]
  for (const [item, text] of texts) {
    t.equal(gameText(item), text)
    t.equal(canonicalItemKey(text), canonicalItemKey(item))
  }
  t.equal(gameText('bow{damage:5}', 'tag'), 'minecraft:bow{damage:5}')
  t.equal(gameText('bow{damage:5}', 'components'), 'minecraft:bow[damage=5]')
})
