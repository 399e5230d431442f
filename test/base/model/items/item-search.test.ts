import t from 'tap'
import { prepareItem } from '../../../../src/base/model/items/item-key.js'
import { RenamedIds } from '../../../../src/base/model/items/item-names.js'
import { ItemSearch } from '../../../../src/base/model/items/item-search.js'

const SWORD = 'diamond_sword[damage=9,custom_data={serial:17L,owner:"Ann"},lore=["a","b"]]'
const INNER = '{id:"minecraft:diamond_sword",count:1,components:{"minecraft:custom_data":{serial:17}}}'
const BUNDLE = '{id:"bundle",count:2,components:{bundle_contents:[{id:"diamond",count:5}]}}'
const BOX = `shulker_box[container=[{slot:0,item:${INNER}},{slot:1,item:{id:"diamond",count:64}},{slot:2,item:${BUNDLE}}]]`
const OLD_BOX =
  'shulker_box{BlockEntityTag:{Items:[{Slot:0b,id:"minecraft:diamond",Count:7b,tag:{serial:3}}]}}'

t.test("a pattern matches part of an item's data, also inside boxes", async (t) => {
  for (const [pattern, item, count] of [
    ['diamond_sword', SWORD, 1],
    ['diamond', SWORD, 0],
    ['*_sword', SWORD, 1],
    ['other:*', SWORD, 0],
    ['*[custom_data={serial:17}]', SWORD, 1],
    ['*{custom_data:{serial:18}}', SWORD, 0],
    ['*[custom_data={serial:"17"}]', SWORD, 0],
    ['diamond_sword[lore=["b"]]', SWORD, 1],
    ['diamond_sword[lore=["b"],damage=8]', SWORD, 0],
    ['diamond_sword[custom_data={serial:17}]', BOX, 1],
    ['diamond', BOX, 74],
    ['*', BOX, 78],
    ['diamond{serial:3}', OLD_BOX, 7],
    ['*', 'book{Enchantments:[{id:"sharpness",lvl:5s}]}', 1],
    [
      'rpg:axe{serial:7}',
      'rpg:bag{contents:[{id:"rpg:axe",serial:7},{item:"rpg:axe{serial:7}",amount:2}]}',
      3,
    ],
    ['rust:"Metal Pipe"', 'rust:"Metal Pipe"{wear:2}', 1],
    ['stone', 'bag{contents:[{id:"no stone!"},{id:"stone"}]}', 1],
  ] as const) {
    const search = new ItemSearch(pattern)
    t.equal(search.countIn(prepareItem(item).text), BigInt(count), `${pattern} in ${item}`)
    t.equal(new ItemSearch(search.pattern, { namespace: 'minecraft' }).pattern, search.pattern)
  }
})

t.test('a large item is searched by its text, and a renamed one by both ids', async (t) => {
  const { id, key, text } = prepareItem(BOX.replace('[', `[custom_name="${'x'.repeat(2_000)}",`))
  const names = new RenamedIds()
  names.replace([{ from: 'minecraft:diamond', to: 'minecraft:gem' }])
  const definitionOf = () => text.slice(id.length)
  for (const pattern of ['gem', 'diamond'])
    t.equal(new ItemSearch(pattern, { names, definitionOf }).countIn(key), 74n)
  t.equal(new ItemSearch('shulker_box').countIn(key), 1n)
  t.throws(() => new ItemSearch(text), /only a part/)
  t.throws(() => new ItemSearch('*{serial:'), { code: 'INVALID_ARGUMENT' })
})
