import t, { type Test } from 'tap'
import { decodeTuple } from '../../../src/base/codec/safe-cbor.js'
import { encodeSignedSum, signedBytes } from '../../../src/mesh/gossip/core/signed-sum.js'
import { coreOf, cutLinks } from '../../../src/node/internals.js'
import { keyPairFromSeed } from '../../../src/platform/key-pair.js'
import { realSigner } from '../../../src/platform/real-signer.js'
import { deltaFromTuple } from '../../../src/state/codec/delta-codec.js'
import { encodeDelta } from '../../../src/state/codec/delta-encoder.js'
import { type Delta, isCounterCell } from '../../../src/state/model/cell.js'
import { LoggedMesh } from './mesh.js'

const ITEM = 'minecraft:diamond'

/** What a writes reaches c only by way of b, which changes the first deposit. */
async function withForger(t: Test, forge: (delta: Delta) => Delta) {
  const mesh = new LoggedMesh(t)
  const [a, b, c] = await mesh.three()
  cutLinks(c, ['a'])
  await mesh.pass(2_000)
  const link = coreOf(b).links.links.get('c')!
  const send = link.sendBulk.bind(link)
  link.sendBulk = (bytes) => {
    link.sendBulk = send
    return send(encodeDelta(forge(deltaFromTuple(decodeTuple(bytes)))))
  }
  const { replica } = a.status()
  a.storage('vault').deposit(ITEM, 5)
  await mesh.pass(2_000)
  const findings = async () => (await mesh.passUntil(b.audit.mesh())).servers.at(-1)!.books!.forgeries
  return { mesh, a, b, c, link, findings, replica }
}

function inflate(delta: Delta): Delta {
  const cells = delta.cells.map((cell) =>
    isCounterCell(cell) ? { ...cell, value: { ...cell.value, deposited: 500 } } : cell,
  )
  return { ...delta, cells }
}

t.test("a member that alters another's cells is named, and the cells are fetched again", async (t) => {
  const { a, c, findings, mesh } = await withForger(t, inflate)
  t.equal(c.storage('vault').quantity(ITEM), 500n)
  t.ok(
    mesh.hasLogged(
      /^c: relayed cells do not match the checksum that their writer signed.*"carriers":\["b"\]/,
    ),
  )
  t.match(await findings(), [{ replica: a.status().replica, state: 'differs', carriers: ['b'] }])
  cutLinks(c, [])
  await mesh.pass(3_000)
  t.equal(c.storage('vault').quantity(ITEM), 5n)
  t.match(await findings(), [{ state: 'refetched', carriers: ['b'] }])
  mesh.crash('c')
  t.equal((await mesh.start('c')).storage('vault').quantity(ITEM), 5n, 'also after a restart')
})

t.test('a member that invents later writes of another is named, though it signs them itself', async (t) => {
  const { b, c, findings, link, mesh, replica } = await withForger(t, (delta) => {
    const to = delta.to + 100
    return { ...delta, to, horizon: to, cells: inflate(delta).cells.map((cell) => ({ ...cell, number: to })) }
  })
  const { checksum, known } = coreOf(c).partition('')!.replica(replica)!
  const sum = { partition: '', replica, number: known, checksum: checksum >>> 0 }
  const { environment, trust } = coreOf(b)
  const signature = environment.signer.sign(signedBytes(sum), {
    publicKey: trust.parts.publicKey,
    secretKey: new Uint8Array(),
  })
  link.sendControl(encodeSignedSum({ ...sum, signature }))
  await mesh.pass(70_000)
  t.match(await findings(), [{ replica, state: 'unsigned', carriers: ['b'] }])
})

t.test('a member that passes cells on as they are is not named', async (t) => {
  const { a, findings, mesh } = await withForger(t, (delta) => delta)
  for (let count = 0; count < 100; count++) {
    a.storage('vault').deposit(ITEM, 1)
    await mesh.pass(700)
  }
  t.same(await findings(), [])
})

t.test('a real signature fits one message and one key of a link', async (t) => {
  const [keyPair, other] = [1, 2].map((byte) => keyPairFromSeed(new Uint8Array(32).fill(byte)))
  const message = Uint8Array.of(1, 2, 3)
  const signed = { signature: realSigner.sign(message, keyPair!), publicKey: keyPair!.publicKey }
  t.ok(realSigner.verify(message, signed))
  t.notOk(realSigner.verify(Uint8Array.of(1, 2, 4), signed))
  t.notOk(realSigner.verify(message, { ...signed, publicKey: other!.publicKey }))
  t.notOk(realSigner.verify(message, { ...signed, publicKey: new Uint8Array(3) }))
})
