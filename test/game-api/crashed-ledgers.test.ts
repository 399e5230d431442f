// A crash refuses an engine's outdated save only if it has cost that save a line (G9).
import t from 'tap'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { network } from './engine-network.js'

const REFUSED = { error: { code: 'SAVE_UNVERIFIABLE', message: /server a has a gap \(crash\)/ } }

/** From now on the ledger loses its lines, as it does in the moment before a crash. */
function loseLines(node: MeshNode): void {
  coreOf(node).durableState.ledger!.record = () => {}
}

for (const losePower of [false, true])
  t.test(`a copy is corrected after ${losePower ? 'power cuts' : 'kills'} of all servers`, async (t) => {
    const { a, load, login, mesh, moved, saved } = await network(t)
    const crashAll = async () => {
      for (const id of 'abc') mesh.crash(id, { losePower })
      const nodes = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
      await mesh.pass(20_000)
      return nodes
    }
    const copy = await login(a, { held: 64 })
    const disk = await saved(a, copy, 'insert', 40)
    await moved(a, await moved(a, disk, 'insert', 7), 'take', 20)
    const [again] = await crashAll()
    await saved(again!, await load(again!, disk), 'insert', 4)
    const [, other] = await crashAll()
    t.equal((await login(other!, copy)).held, 20)
    await mesh.pass(2_000)
    t.equal(other!.storage('vault').quantity('gem'), 44n)
  })

for (const fate of ['saved', 'undone', 'left open'] as const)
  t.test(`a take whose line a crash has lost, and which is then ${fate}, refuses the copy`, async (t) => {
    const { a, b, confirm, load, login, mesh, moved, open, saved } = await network(t)
    const copy = await login(a, { held: 64 })
    const disk = await saved(a, copy, 'insert')
    await mesh.pass(10_000)
    loseLines(a)
    const taken = await moved(a, disk, 'take')
    mesh.crash('a')
    const again = await mesh.start('a')
    await mesh.pass(20_000)
    if (fate === 'saved') await confirm(again, taken)
    if (fate === 'undone') await confirm(again, await load(again, disk))
    t.match(await open(b, copy), REFUSED)
  })

for (const lost of ['its only undo', 'one of its undos'] as const)
  t.test(`a crash that has lost ${lost} refuses the copy`, async (t) => {
    const { a, b, load, login, mesh, moved, open, saved } = await network(t)
    const copy = await login(a, { held: 64 })
    const disk = await saved(a, copy, 'insert', 4)
    await mesh.pass(10_000)
    const unsaved = await moved(a, disk, 'insert', 30)
    if (lost === 'its only undo') loseLines(a)
    else {
      await moved(a, unsaved, 'insert', 30)
      const ledger = coreOf(a).durableState.ledger!
      const record = ledger.record.bind(ledger)
      ledger.record = (line) => {
        record(line)
        loseLines(a)
      }
    }
    await load(a, disk)
    mesh.crash('a')
    await mesh.start('a')
    await mesh.pass(20_000)
    t.match(await open(b, copy), REFUSED)
  })

t.test("the lost line of another player's move refuses nothing", async (t) => {
  const { a, b, call, login, mesh, saved } = await network(t)
  const copy = await login(a, { held: 64 })
  await saved(a, copy, 'insert')
  const { mark: session, position } = await call(a, { op: 'saves.open', scope: { player: 'ann' } })
  await call(a, { op: 'saves.confirm', session, position })
  loseLines(a)
  t.match(await call(a, { op: 'insert', storage: 'vault', item: 'gem', amount: 1, session }), { amount: '1' })
  mesh.crash('a')
  await mesh.start('a')
  await mesh.pass(20_000)
  t.equal((await login(b, copy)).held, 0)
})
