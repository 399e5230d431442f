import t from 'tap'
import type { ItemCounts } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'

const TAKES = 30
const player = { create: () => ({ bag: {} as ItemCounts }), inventory: ({ bag }: { bag: ItemCounts }) => bag }

for (const beats of [true, false])
  t.test(
    `a power cut right after a save keeps its ledger lines, ${beats ? 'with' : 'without'} beats`,
    async (t) => {
      const mesh = new TestMesh()
      t.teardown(() => mesh.stop())
      const server = await mesh.startServer('city', { beats, player })
      const { session } = await mesh.passUntil(server.logIn('mallory'))
      server.node.storage('guild').deposit('diamond', 100)
      const steal = async () => {
        for (let take = 0; take < TAKES; take++) {
          await session.storage('guild').take('diamond', 1)
          await session.save()
        }
        mesh.crash('city', { losePower: true })
      }
      await mesh.passUntil(steal())
      const { node } = await mesh.startServer('city', { beats, player })
      const countLines = async () => {
        let lines = 0
        for await (const { type } of node.ledger.entries()) lines += Number(type === 'withdraw')
        return lines
      }
      t.equal(await mesh.passUntil(countLines()), TAKES)
    },
  )
