import t from 'tap'
import { RECIPE_GAMES } from './recipe-games.js'

t.test(
  'a login that is still under way when everybody has left is not online during the check',
  async (t) => {
    await t.resolves(RECIPE_GAMES['existing-game']!({ seed: 1_803, shrinkRuns: 0, onProgress() {} }))
  },
)

for (const [name, play] of Object.entries(RECIPE_GAMES))
  t.test(`the recipes keep every item through faults: ${name}`, async (t) => {
    const { actions, faults } = await play({ seeds: 3, onProgress() {} })
    t.strictSame(
      Object.keys(actions).filter((action) => actions[action] === 0),
      [],
      'no action is idle',
    )
    t.ok(Object.values(faults).some(Boolean))
  })
