// Every server tells an older copy of a save by its number (U20).

import t, { type Test } from 'tap'
import type { MeshNode } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { parseSaveNumber, printSaveNumber } from '../../src/saves/core/save-number.js'
import { CellKind } from '../../src/state/model/cell.js'
import { TestMesh } from '../../src/testing.js'
import { gameOf, type Json } from '../game-api/virtual-game.js'

const DAY_MS = 24 * 60 * 60 * 1_000
const OUTDATED = { code: 'SAVE_UNVERIFIABLE', message: /outdated copy/ }
type Counts = Record<string, number>

const GAME = {
  player: { create: () => ({ bag: {} as Counts }), inventory: (hero: { bag: Counts }) => hero.bag },
  chunk: { create: () => ({ chest: {} as Counts }), inventories: (boxes: { chest: Counts }) => boxes },
}

/** The save has had a session on the first server and one on the second. `goBack` brings back what the first has left. */
async function twoSessions(t: Test, kind: 'player' | 'chunk') {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const until = mesh.passUntil.bind(mesh)
  const zones: Awaited<ReturnType<typeof start>>[] = []
  const start = (name: string) => mesh.startServer(name, GAME)
  for (const name of ['first', 'second', 'third']) zones.push(await start(name))
  const visit = async (zone: number, options = {}) => {
    const server = zones[zone]!
    const { session } = await until<{ session: { close(): Promise<void> } }>(
      kind === 'player' ? server.logIn('eve', options) : server.loadChunk('eve', options),
    )
    await until(session.close())
  }
  const store = (kind === 'player' ? zones[0]!.players : zones[0]!.chunks!).of('eve')
  const read = () => until(Promise.resolve(store.read({} as never)))
  await visit(0)
  let earlier = await read()
  const remember = async () => {
    earlier = await read()
  }
  await visit(1)
  await mesh.pass(1_000)
  const goBack = async () =>
    until(Promise.resolve(store.write(earlier as never, { replaces: (await read())!.mark } as never)))
  return { mesh, until, zones, start, visit, goBack, remember }
}

for (const kind of ['player', 'chunk'] as const)
  t.test(
    `a server that has seen neither save of a ${kind} refuses the older one until it is accepted`,
    async (t) => {
      const { goBack, mesh, start, visit, zones } = await twoSessions(t, kind)
      await goBack()
      // A running server that has stored the later save would show this to be a failover.
      mesh.crash('second')
      zones[1] = await start('second')
      mesh.crash('third')
      zones[2] = await start('third')
      const refusal = await visit(2).catch((error) => error)
      t.match(refusal, OUTDATED)

      await visit(2, { accept: refusal.mark })
      for (const zone of [0, 1, 2]) await t.resolves(visit(zone), 'the accepted save begins a new line')
    },
  )

t.test('an older copy of a deleted save is refused after its player has begun anew everywhere', async (t) => {
  const { goBack, mesh, until, visit, zones } = await twoSessions(t, 'player')
  await until(zones[0]!.players.delete('eve'))
  for (const zone of [0, 1, 2]) await visit(zone)
  await mesh.pass(1_000)
  await goBack()
  await t.rejects(visit(2), OUTDATED)
})

t.test('a login that fails before its first save makes nothing look outdated', async (t) => {
  const { mesh, visit, zones } = await twoSessions(t, 'player')
  const store = zones[0]!.players.of('eve')
  const failing = {
    ...store,
    write: () => Promise.reject(new Error('the store is away')),
    inventory: { contents: () => [], insert: () => 0, extract: () => 0 },
    apply: () => undefined,
    snapshot: () => ({ bag: {} }),
    comparesAndSwaps: true as const,
  }
  await t.rejects(mesh.passUntil(zones[0]!.node.saves.open({ player: 'eve' }, failing)))
  await mesh.pass(1_000)
  await t.resolves(visit(2))
})

t.test('the acceptance of a restored store lasts as long as the numbers', async (t) => {
  for (const days of [29, 31]) {
    const { goBack, mesh, until, visit, zones } = await twoSessions(t, 'player')
    await goBack()
    await until(zones[0]!.node.saves.acceptances.acceptRestoredStore({}))
    await mesh.pass(1_000)
    await Promise.all(['first', 'second', 'third'].map((name) => mesh.freeze(name, days * DAY_MS)))
    await mesh.pass(30_000)
    await t.resolves(visit(2), `after ${days} days`)
  }
})

t.test('an heir keeps the highest number of the servers that have left', async (t) => {
  const { goBack, mesh, remember, until, visit, zones } = await twoSessions(t, 'player')
  for (const name of ['pod-1', 'pod-2', 'pod-3', 'pod-4']) {
    await remember()
    zones[3] = await mesh.startServer(name, { ...GAME, kind: 'disposable' })
    await mesh.pass(3_000)
    await visit(3)
    await until(zones[3].stop())
    await mesh.pass(120_000)
  }
  await goBack()
  await t.rejects(visit(2), OUTDATED)
})

t.test('a claimed save of the game API has a number too', async (t) => {
  await using mesh = new TestMesh()
  const nodes = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
  await mesh.pass(5_000)
  const visit = async (node: MeshNode, save: object = {}): Promise<Json> => {
    const { call } = gameOf(mesh, node)
    const opening = { op: 'saves.open', scope: { player: 'eve' }, claimed: true, ...save }
    const { error, mark, number, position } = await call(opening)
    if (error) return error
    await call({ op: 'saves.confirm', session: mark, position })
    await call({ op: 'saves.confirm', session: mark, position, closed: true })
    await mesh.pass(1_000)
    return { mark, position, number, closed: true }
  }
  const earlier = await visit(nodes[0]!)
  const later = await visit(nodes[1]!, earlier)
  t.match([earlier.number, later.number], [/^[0-9a-f]{12}:1$/, /:2$/])
  t.match(await visit(nodes[2]!, earlier), OUTDATED)
  t.match(await visit(nodes[2]!, later), { number: /:3$/ })
})

t.test('the numbers that games have stored keep their meaning', async (t) => {
  for (const [text, number] of [
    ['0123456789ab:7', { line: '0123456789ab', number: 7 }],
    ['0123456789ab:7:1798884000000', { line: '0123456789ab', number: 7, openedMs: 1_798_884_000_000 }],
    [
      '0123456789ab:7:1798884000000:2,aaaaaaaabbbb-6',
      {
        line: '0123456789ab',
        number: 7,
        openedMs: 1_798_884_000_000,
        ancestry: {
          fromNumber: 2,
          ancestors: [{ serverHash: 'aaaaaaaa', checkpointHash: 'bbbb', number: 6 }],
        },
      },
    ],
  ] as const) {
    t.strictSame(parseSaveNumber('player:eve', text), number)
    t.equal(printSaveNumber(number), text)
  }
  t.throws(() => parseSaveNumber('player:eve', '0123456789ab:7:'), { code: 'SAVE_DAMAGED' })
})

t.test('a stored logout adds one field to the cell of 1.0.0', async (t) => {
  const { zones } = await twoSessions(t, 'player')
  const { table } = coreOf(zones[2]!.node).partition('')!
  const [entry] = table.findNamespace(CellKind.saveNumber, '')!.entries.values()
  const values = [...table.cellsOf(entry!)].map((row) => table.objectValue(row)!)
  t.match(
    values.sort((one, other) => Number(one[2]) - Number(other[2])),
    ['first', 'second'].map((server) => [Number, String, Number, Number, String, server, 0, 1]),
  )
})
