import t from 'tap'
import { WeakValues } from '../../../src/base/util/weak-values.js'
import { collectGarbage } from './collect-garbage.js'

t.test('an older value stays as long as somebody holds it, and its place goes with it', async (t) => {
  const values = new WeakValues<{ readonly number: number }>(2)
  const held = { number: -1 }
  values.set('held', held)
  for (let number = 0; number < 1_000; number++) values.set(`player:${number}`, { number })
  while (values.size > 3) await collectGarbage()
  t.equal(values.get('held'), held)
  t.same([...values.values()], [{ number: 998 }, { number: 999 }, held])
  t.equal(values.get('player:1'), undefined)
})
