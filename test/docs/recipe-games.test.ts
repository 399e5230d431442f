import t from 'tap'
import { RECIPE_GAMES } from './recipe-games.js'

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
