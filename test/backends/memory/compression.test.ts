import t from 'tap'
import { decompressPiece } from '../../../src/backends/driver/piece-codec.js'
import { type BackendSession, MemoryBackend } from '../../../src/index.js'
import { createRealCompressor } from '../../../src/platform/real-compressor.js'
import { TestMesh } from '../../../src/testing.js'

const OPERATOR = { clusterId: 'test', serverId: 'operator', onNews: () => undefined }
const VALUE = new Uint8Array(60_000).fill(65)

async function storedBytes({ cells }: BackendSession): Promise<number> {
  let total = 0
  for (const { replica } of await cells.positions(''))
    for (const { bytes } of await cells.read({ partition: '', replica, after: 0, maxBytes: 1e9 }))
      total += bytes.length
  return total
}

for (const compression of [true, false]) {
  t.test(`large pieces with compression: ${compression}`, async (t) => {
    await using mesh = new TestMesh()
    const backend = new MemoryBackend()
    const operator = await backend.connect(OPERATOR)
    const one = await mesh.start('one', { backend, compression })
    await mesh.passUntil(one.ready)
    one.state.set('motd', VALUE)
    const two = await mesh.start('two', { backend, compression: false })
    await mesh.pass(5_000)
    t.ok(two.state.get('motd'))
    t.equal((await storedBytes(operator)) < VALUE.length / 2, compression)
    t.same(
      (await operator.cells.positions('readers-of-format-2')).map(({ replica }) => replica).sort(),
      ['one', 'two'],
      'a server of 0.10.0 finds both listed as readers',
    )
  })
}

t.test('a stored piece of format 2', async (t) => {
  const delta = await decompressPiece(createRealCompressor(), Buffer.from('024b4c840100', 'hex'))
  t.equal(Buffer.from(delta).toString(), 'aaaaaaaaaa')
})
