import fc from 'fast-check'
import t, { type Test } from 'tap'
import { inOrderOfPlaces, placeOf } from '../../../src/game-files/registries/place-order.js'
import { type Anchor, type MeshNode, SyncAwareAnchorRegistry } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'

const at = (x: number) => ({ world: 'overworld', position: { x, y: 64, z: 0 } })

/** A table with a unique index on the position. */
function tableOf(first: readonly Anchor[] = []) {
  const rows = new Map(first.map((row) => [row.id, row]))
  return {
    rows,
    blocks: () => [...rows.values()].map(({ position, storage }) => `${position.x} ${storage}`).sort(),
    ids: () => [...rows.keys()],
    register(anchor: Anchor) {
      if ([...rows.values()].some(({ id, position }) => id !== anchor.id && position.x === anchor.position.x))
        throw new Error('the position is taken')
      rows.set(anchor.id, anchor)
    },
    unregister: (id: string) => void rows.delete(id),
  }
}

async function threeServers(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const start = (id: string) => mesh.start(id, { listen: { host: id, port: 7_000 } })
  for (const id of ['lobby', 'arena']) await start(id)
  const mine = await start('mine')
  await mesh.pass(20_000)
  const restartAlone = () => {
    for (const other of ['lobby', 'arena']) mesh.cut('mine', other)
    mesh.crash('mine', { losePower: true })
    return start('mine')
  }
  return { mesh, mine, restartAlone }
}

for (const showsRows of [false, true])
  t.test(
    `an old table ${showsRows ? 'with' : 'without'} adopt gets replaced and moved anchors without a majority`,
    async (t) => {
      const { mesh, mine, restartAlone } = await threeServers(t)
      const wrap = (node: MeshNode, table: ReturnType<typeof tableOf>) =>
        new SyncAwareAnchorRegistry(
          node,
          table,
          showsRows ? { adopt: { table: 'mine', rows: () => table.rows.values() } } : {},
        )
      const create = (storage: string, x: number) =>
        mesh.passUntil(mine.anchors.create({ storage, ...at(x) }))
      const move = ({ id }: Anchor, x: number) => mesh.passUntil(mine.anchors.update(id, at(x)))
      await mesh.passUntil(wrap(mine, tableOf()).caughtUp())
      const [broken, one, other, pushed] = [
        await create('broken', 1),
        await create('one', 2),
        await create('other', 3),
        await create('pushed', 4),
      ]
      await mesh.passUntil(mine.anchors.delete(broken.id))
      await create('new', 1)
      await move(one, 9)
      await move(other, 2)
      await move(one, 3)
      await move(pushed, 5)
      await create('follower', 4)
      await move(pushed, 6)
      await mesh.pass(1_000)
      const table = tableOf([broken, one, other, pushed])
      await mesh.passUntil(wrap(await restartAlone(), table).caughtUp())
      t.same(table.blocks(), ['1 new', '2 other', '3 one', '4 follower', '6 pushed'])
    },
  )

t.test('a table without a revision gets no removed row back after a crash', async (t) => {
  const { mesh, mine, restartAlone } = await threeServers(t)
  const table = tableOf()
  const registry = new SyncAwareAnchorRegistry(mine, table)
  const { id } = await mesh.passUntil(registry.register({ storage: 'vault', ...at(1) }))
  await mesh.pass(1_000)
  await mesh.passUntil(registry.unregister(id))
  await mesh.passUntil(new SyncAwareAnchorRegistry(await restartAlone(), table).caughtUp())
  t.same(table.blocks(), [])
})

t.test(
  'whatever has moved, no place is taken twice, and no revision vouches for a row that is due',
  async () => {
    const places = fc.shuffledSubarray([0, 1, 2, 3, 4, 5, 6], { minLength: 6 })
    fc.assert(
      fc.property(places, places, fc.shuffledSubarray([0, 1, 2, 3, 4, 5]), (before, after, inTable) => {
        const outdated = after
          .slice(0, 6)
          .map((x, n) => ({ id: String(n), version: n + 1, ...at(x) }) as Anchor)
        const rows = new Map(
          inTable.map((n) => [String(n), { id: String(n), version: 0, ...at(before[n]!) }]),
        )
        const held = new Map([...rows].map(([id, row]) => [id, [placeOf(row)!]]))
        for (const step of inOrderOfPlaces(outdated, held)) {
          if (step.kind === 'unregister') rows.delete(step.id)
          else {
            rows.set(step.entity.id, step.entity)
            if (outdated.some(({ id, version }) => rows.get(id)?.version === 0 && version <= step.revision))
              return false
          }
          if (new Set([...rows.values()].map(placeOf)).size < rows.size) return false
        }
        return outdated.every((entity) => rows.get(entity.id) === entity)
      }),
      { numRuns: 1_000 },
    )
  },
)
