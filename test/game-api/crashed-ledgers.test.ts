// A crash refuses an engine's outdated save only if it has cost that save a line (G9).
import t from 'tap'
import { DiskError } from '../../src/base/model/errors.js'
import type { ScopeLine } from '../../src/items/checkpoints/core/lacked-moves.js'
import { placeUndos } from '../../src/items/checkpoints/core/lacked-moves.js'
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

for (const recovers of [false, true])
  t.test(
    `a snapshot while the ledger ${recovers ? 'briefly ' : ''}cannot be written hides no lost line`,
    async (t) => {
      const { a, b, login, mesh, open, saved } = await network(t)
      const copy = await login(a, { held: 64 })
      const disk = await saved(a, copy, 'insert')
      await mesh.pass(10_000)
      const { durableState } = coreOf(a)
      const store = Reflect.get(durableState.ledger!, 'store')
      store.append = () => Promise.reject(new DiskError('the file is broken'))
      await saved(a, disk, 'take')
      await mesh.passUntil(Reflect.get(durableState, 'snapshot').call(durableState))
      if (recovers) Reflect.deleteProperty(store, 'append')
      await mesh.pass(10_000)
      mesh.crash('a')
      await mesh.start('a')
      await mesh.pass(20_000)
      if (recovers) t.equal((await login(b, copy)).held, 64)
      else
        t.match(await open(b, copy), { error: { code: 'SAVE_UNVERIFIABLE', message: /has a gap \(off\)/ } })
    },
  )

t.test('an undo keeps its original although a restart has given that number to another move', async (t) => {
  const line = (session: number, timeMs: number, undoes?: object) =>
    ({
      serverId: 'a',
      timeMs,
      marks: [`m${session}`],
      place: { line: 'l', session, operation: 6 },
      undoes,
    }) as unknown as ScopeLine
  const [, undo] = placeUndos([line(4, 600), line(3, 1_200, { timeMs: 600 }), line(9, 90_000)])
  t.equal(undo!.place!.session, 4)
})
