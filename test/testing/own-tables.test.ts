import t from 'tap'
import { testGame } from '../../src/testing.js'

t.test("testGame counts the items in a game's own tables", async (t) => {
  const collectMail = (deletesRow: boolean) =>
    testGame({
      game: { player: { create: () => ({ coin: 0 }), inventory: (bag) => bag } },
      shared: () => ({ coin: 100 }),
      itemsIn: (mail) => mail,
      actions: {
        collect({ me, shared }) {
          me.state.coin += 1
          if (deletesRow) shared.coin -= 1
        },
      },
      ...{ faults: [], seeds: 1, servers: 1, steps: 20, shrinkRuns: 0, onProgress() {} },
    })
  await t.resolves(collectMail(true))
  await t.rejects(collectMail(false), /coin duplicated.*the game's tables have 100/s)
})
