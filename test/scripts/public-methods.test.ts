import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { MethodCalls, nameOf, reportOnCalls } from '../../scripts/sim/method-calls.js'
import { publicMethods } from '../../scripts/sim/public-methods.js'
import { UNCALLED_METHODS } from '../../simulation/coverage/uncalled-methods.js'
import { TestMesh } from '../../src/testing.js'
import { ROOT } from '../project.js'

const methods = publicMethods()
const names = methods.map(nameOf)

t.test('static and inherited methods are public, and internal ones are not', async (t) => {
  for (const name of ['MeshNode.start', 'GameServer.logIn', 'SaveSession.save', 'SyncAwareRegistry.close'])
    t.ok(names.includes(name), name)
  t.notOk(names.includes('Storage.requireWritable'))
  t.equal(new Set(names).size, names.length, 'no two classes share a name')
})

t.test('the kept list names methods and tests that exist', async (t) => {
  for (const [name, test] of Object.entries(UNCALLED_METHODS))
    t.ok(names.includes(name) && existsSync(join(ROOT, test)), `${name} in ${test}`)
})

t.test('a report names the methods that the list lacks, and those that it no longer needs', async (t) => {
  const watched = methods.filter((each) =>
    /^MeshNode\.(start|storageIds|holders|handOver)$/.test(nameOf(each)),
  )
  const calls = new MethodCalls()
  await calls.watch(watched)
  t.teardown(() => calls.stop())
  await using mesh = new TestMesh()
  t.same((await mesh.start('lobby')).storageIds(), [])
  t.same(reportOnCalls(watched, calls.called, ['MeshNode.holders', 'MeshNode.storageIds']), {
    uncalled: ['MeshNode.handOver', 'MeshNode.holders'],
    unlisted: ['MeshNode.handOver'],
    needless: ['MeshNode.storageIds'],
  })
})
