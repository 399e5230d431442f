import assert from 'node:assert/strict'
import test from 'tap'
import { play } from './freeing-mesh.js'
import { ModelServer, RULES, type Rules } from './freeing-model.js'

test.test('what is gone everywhere is removed, and no quantity changes by it', async () => {
  for (let seed = 1; seed <= 300; seed++) play(seed, (name, holds) => new ModelServer(name, RULES, holds))
})

/** Where the search begins, for a rule that few histories need. */
const FIRST_SEEDS: Partial<Record<keyof Rules, number>> = { forgetsWhatAllHold: 328 }

for (const rule of Object.keys(RULES) as (keyof Rules)[]) {
  test.test(`the model notices when a rule is missing: ${rule}`, async () => {
    const rules = { ...RULES, [rule]: false }
    for (let seed = FIRST_SEEDS[rule] ?? 1; ; seed++) {
      assert(seed <= 5_000, 'nobody notices')
      try {
        play(seed, (name, holds) => new ModelServer(name, rules, holds))
      } catch {
        return
      }
    }
  })
}
