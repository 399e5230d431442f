import t from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import { coreOf } from '../../../src/node/internals.js'
import { contents, diskOf, passUntil, sharedOf, sleepyMesh, stock, stocked, untilAsleep } from './vaults.js'

for (const finder of ['a copy', 'a stop'] as const)
  for (const lost of ['its last byte', 'its pages', 'all cells'] as const)
    t.test(`${finder} finds a pack that has lost ${lost} under a running server`, async (t) => {
      const mesh = sleepyMesh(t)
      const errors: string[] = []
      const logger = { ...silentLogger, error: (_: object, line: string) => void errors.push(line) }
      const node = await mesh.start('a', { logger })
      stock(node)
      await untilAsleep(mesh, node)
      const { durableState, gossip } = coreOf(node)
      const dormancy = durableState.dormancy!
      const file = dormancy.shelf.filesOf(sharedOf(node))[0]!
      const { starts } = sharedOf(node).sleepers.cells.stack!.packs[0]!.index.blocks
      const size = { 'its last byte': file.size - 1, 'its pages': starts.at(-1)!, 'all cells': 20 }[lost]
      diskOf(node).get(file.path).truncate(size)
      if (finder === 'a copy') {
        await mesh.start('b')
        for (let step = 0; step < 4_000 && !file.isCutShort; step++) await mesh.pass(0.25)
        t.match(dormancy.faults(), [{ file: file.path }])
        t.notOk(gossip.lender.hasPacks)
        if (lost === 'all cells') await passUntil(mesh, () => dormancy.faults()[0]?.fault === 'damaged')
        else await passUntil(mesh, () => dormancy.faults().length === 0 && !durableState.isSnapshotting)
        mesh.crash('a')
      } else await mesh.passUntil(node.stop())
      t.equal(errors.filter((line) => line.includes('cut short')).length, 1)
      if (lost !== 'all cells') t.same(contents(await mesh.start('a')), stocked())
    })
