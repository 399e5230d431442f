import fc from 'fast-check'
import t, { type Test } from 'tap'
import { InvalidArgumentError } from '../../../src/base/model/errors.js'
import { WorldPosition } from '../../../src/base/model/world-position.js'
import type { Anchor } from '../../../src/consensus/registry/anchor.js'
import { RegistryMesh, type RegistryServer } from './mesh.js'

const WORLDS = ['overworld', 'the/end', 'the%2Fend']
const place = (world: string, x: number) => new WorldPosition(world, { x, y: 64, z: -x })
const everything = (worldId: string) => ({
  worldId,
  from: { x: -100, y: 0, z: -100 },
  to: { x: 100, y: 100, z: 100 },
})
const ids = (anchors: readonly Anchor[]) => anchors.map(({ id, version }) => `${id} ${version}`)

/** What the searches of a server should find, read off its list of anchors. */
async function compare(t: Test, { anchors }: RegistryServer): Promise<number> {
  const { entries: all } = await anchors.list({ limit: 10_000 })
  for (const world of WORLDS) {
    const here = all.filter((anchor) => anchor.world === world)
    t.same(ids(anchors.inBox(everything(world))).sort(), ids(here).sort())
    const near = anchors.nearest(place(world, 0), { limit: 10_000 })
    const byDistance = [...here].sort(
      (left, right) =>
        Math.abs(left.position.x) - Math.abs(right.position.x) || left.position.x - right.position.x,
    )
    t.same(ids(near), ids(byDistance))
    for (let x = -5; x <= 5; x++)
      t.equal(anchors.at(place(world, x))?.id, here.find(({ position }) => position.x === x)?.id)
  }
  return all.length
}

interface Change {
  readonly kind: string
  readonly world: string
  readonly x: number
  readonly pick: number
}

const change: fc.Arbitrary<Change> = fc.record({
  kind: fc.constantFrom('create', 'create', 'create', 'move', 'describe', 'delete', 'entries', 'snapshot'),
  world: fc.constantFrom(...WORLDS),
  x: fc.integer({ min: -5, max: 5 }),
  pick: fc.nat(),
})

t.test('searches find what a scan of the anchors finds, on every server', async (t) => {
  let found = 0
  const history = async (changes: readonly Change[]) => {
    const mesh = new RegistryMesh()
    const [a, b] = [mesh.server('a'), mesh.server('b')]
    for (const { kind, pick, world, x } of changes) {
      const all = (await a.anchors.list()).entries
      const chosen = all[pick % Math.max(1, all.length)]
      const where = { world, position: place(world, x).position }
      const content = { storage: 'vault', ...where }
      const work = async () => {
        if (kind === 'create') await a.anchors.create(content)
        else if (kind === 'entries' || kind === 'snapshot') b.store.cut = !b.store.cut
        else if (chosen === undefined) return
        else if (kind === 'move') await a.anchors.update(chosen.id, where)
        else if (kind === 'describe') await a.anchors.update(chosen.id, { metadata: { pick } })
        else await a.anchors.delete(chosen.id)
      }
      // A place may be taken.
      await mesh.settle(work().catch(() => undefined))
      if ((kind === 'entries' || kind === 'snapshot') && !b.store.cut) b.store.heal(kind)
      found += await compare(t, a)
      await compare(t, b)
    }
  }
  await fc.assert(fc.asyncProperty(fc.array(change, { minLength: 10, maxLength: 40 }), history), {
    numRuns: 25,
  })
  t.ok(found > 100, `${found} anchors compared`)
})

t.test('a listener can look for an anchor that was just created', async (t) => {
  const mesh = new RegistryMesh()
  const { anchors, feed } = mesh.server('a')
  t.equal(anchors.at(place('overworld', 1)), undefined)
  await mesh.settle(
    anchors.create({ storage: 'bank', world: 'overworld', position: place('overworld', 9).position }),
  )
  t.equal(anchors.nearest(place('overworld', 1))[0]?.storage, 'bank')
  const seen: unknown[] = []
  feed.listen(() => seen.push(anchors.at(place('overworld', 1))?.storage))
  const { position } = place('overworld', 1)
  await mesh.settle(anchors.create({ storage: 'vault', world: 'overworld', position }))
  t.same(seen, ['vault'])
  t.same(anchors.nearest(place('overworld', 2), { within: 1 }), [])
  t.equal(anchors.nearest(place('overworld', 2), { within: 1.5 }).length, 1)
})

t.test('malformed searches are refused', async (t) => {
  const { anchors } = new RegistryMesh().server('a')
  const box = everything('overworld')
  t.throws(() => anchors.at({ worldId: 'overworld', position: { x: 0, y: 0, z: 0 } } as never), {
    code: 'INVALID_ARGUMENT',
    message: /such as new WorldPosition\('overworld', \{ x: 0/,
  })
  t.throws(() => anchors.inBox({ ...box, from: { x: 0.5, y: 0, z: 0 } }), InvalidArgumentError)
  t.throws(() => anchors.inBox({ ...box, worldId: '' }), InvalidArgumentError)
  for (const options of [
    { limit: 0 },
    { limit: 10_001 },
    { within: -1 },
    { within: Number.NaN },
    { most: 1 },
  ])
    t.throws(() => anchors.nearest(place('overworld', 0), options), InvalidArgumentError)
})
