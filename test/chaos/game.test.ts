import t from 'tap'
import { silentLogger } from '../../src/base/model/logger.js'
import { COIN } from '../../src/chaos/players/habits.js'
import { HOPPER_STOCK } from '../../src/chaos/players/hopper-chunk.js'
import { startGame } from '../../src/chaos/players/start-game.js'
import { temporaryDirectory } from '../cli/harness.js'

for (const assemblesByHand of [false, true])
  t.test(
    `faults reach the saves of a game that is made by ${assemblesByHand ? 'hand' : 'startServer'}`,
    async (t) => {
      const directory = await temporaryDirectory(t)
      const game = await startGame(
        {
          clusterId: 'chaos',
          serverId: 's1',
          secret: Uint8Array.from({ length: 32 }, (_, at) => at),
          dataDir: `${directory}/s1`,
          found: true,
          logger: silentLogger,
        },
        {
          saves: { type: 'folder', at: `${directory}/saves` },
          kits: { ann: { [COIN]: 10 } },
          assemblesByHand,
        },
      )
      try {
        await game.node.ready
        const point = { login: 'first', gift: 0 }
        const { session } = await game.logIn('ann', async (state) => {
          state.point = point
        })
        session.storage('vault').insert(COIN, 3)
        await session.close()

        game.store.set('away')
        await t.rejects(game.logIn('ann'), { message: /saves is away/ })
        await t.rejects(game.loadChunk(), { message: /saves is away/ })
        game.store.set('good')
        t.same((await game.logIn('ann')).state, { items: { [COIN]: 7 }, point })
        t.same(await (await game.loadChunk()).countAndClose(), HOPPER_STOCK)
      } finally {
        await game.stop()
      }
    },
  )
