import t from 'tap'
import { strictJson } from '../../../src/base/util/strict-json.js'

t.test('a value that JSON would change is refused at any depth, and behind toJSON', async (t) => {
  const nested = (value: unknown, depth: number): unknown =>
    depth === 0 ? value : { in: [nested(value, depth - 1)] }
  for (const bad of [1n, Number.NaN, new Map(), new Set(), new Uint8Array(1)])
    for (const state of [nested(bad, 1), nested(bad, 40), { toJSON: () => ({ bad }) }])
      t.throws(() => strictJson(state), /cannot be saved as JSON/)
  t.throws(() => strictJson({ bad: Buffer.alloc(1) }), /binary data/)
})

t.test('any other value is treated as by JSON.stringify', async (t) => {
  const bag = Object.assign(new Map([['ore', 1]]), { toJSON: () => ({ ore: 1 }) })
  for (const state of [{ list: [1, null, 'a', undefined] }, { at: new Date(0) }, { bag }, { greet() {} }])
    t.equal(strictJson(state), JSON.stringify(state))
  const circle: Record<string, unknown> = {}
  Object.assign(circle, { left: circle, right: circle })
  t.throws(() => strictJson(circle), TypeError)
})

t.test('an object whose contents JSON would drop is refused, unless it has a toJSON', async (t) => {
  class Wallet {
    owner = 'ann'
    #coins = 100
    spend = () => this.#coins--
  }
  const coins = new WeakMap<object, number>()
  class Purse {
    get coins() {
      return coins.get(this)
    }
  }
  class List extends Array {
    #coins = 5
    spend = () => this.#coins--
  }
  class Point {
    x = 1
    get double() {
      return this.#twice()
    }
    #twice() {
      return this.x * 2
    }
  }
  for (const bad of [
    new Wallet(),
    new (class extends Wallet {})(),
    new Purse(),
    new List(),
    /gem/,
    new WeakMap(),
    new Error('x'),
  ])
    t.throws(() => strictJson({ bag: { bad } }), /in "bag", "bad" is an object of the class \w+.*toJSON/)
  const saved = Object.assign(new Wallet(), { toJSON: () => 100 })
  t.equal(strictJson([saved, new Point(), new (class {})(), Object.create(null)]), '[100,{"x":1},{},{}]')
})

t.test('a state that is nested too deeply is refused with its place', async (t) => {
  let chain = {}
  for (let depth = 0; depth < 100_000; depth++) chain = { next: chain }
  t.throws(() => strictJson({ quests: chain }), {
    code: 'INVALID_ARGUMENT',
    message: /"quests\.next.*…" is nested more than 500 levels deep/,
  })
  t.throws(() => strictJson({ toJSON: () => new Array(-1) }), RangeError, "the game's own error stays")
})
