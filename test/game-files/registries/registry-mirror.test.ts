import fc from 'fast-check'
import t from 'tap'
import { NoQuorumError } from '../../../src/base/model/errors.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import { WorldPosition } from '../../../src/base/model/world-position.js'
import type { Anchor } from '../../../src/consensus/registry/anchor.js'
import { ANCHOR } from '../../../src/consensus/registry/entity-types.js'
import type {
  RegistryChange,
  RegistryDelegate,
} from '../../../src/game-files/registries/registry-delegate.js'
import { RegistryMirror } from '../../../src/game-files/registries/registry-mirror.js'
import { RegistryMesh } from '../../consensus/registry/mesh.js'

/** A host's table, which may fail, and which may store the revision. */
class Table implements RegistryDelegate<Anchor> {
  readonly anchors = new Map<string, Anchor>()
  readonly versions: string[] = []
  stored: number | undefined
  last = 0
  failures = 0

  ids() {
    return this.anchors.keys()
  }

  async register(anchor: Anchor, revision: number) {
    this.take(revision)
    this.versions.push(`${anchor.id} ${anchor.version}`)
    this.anchors.set(anchor.id, anchor)
    this.stored = revision
  }

  async unregister(id: string, revision: number) {
    this.take(revision)
    this.anchors.delete(id)
    this.stored = Math.max(this.stored ?? 0, revision)
  }

  private take(revision: number) {
    if (this.failures > 0) {
      this.failures -= 1
      throw new Error('the host is busy')
    }
    if (revision < this.last) throw new Error(`revision ${revision} after ${this.last}`)
    this.last = revision
  }
}

class StoringTable extends Table {
  revision() {
    return this.stored
  }
}

const CURRENT = { hasBeenCurrent: true, isCurrent: true, restOfPatienceMs: 0, secure: async () => {} }

function mirrorOf(
  mesh: RegistryMesh,
  table: Table,
  changes: RegistryChange<Anchor>[] = [],
  freshness = CURRENT,
) {
  const server = mesh.servers[0]!
  const mirror = new RegistryMirror<Anchor>({
    store: server.store,
    type: ANCHOR,
    tombstones: server.parts.tombstones,
    past: {
      entries: () => new Map(),
      versionsSince: () => [],
      history: () => ({ id: 'first', firstRevision: 0 }),
    },
    freshness,
    adoption: undefined,
    alert: silentLogger.warn,
    worlds: undefined,
    discardUnknown: false,
    onKept: (rows) => t.fail(`kept ${JSON.stringify(rows)}`),
    delegate: table,
    scheduler: mesh.world.environment().scheduler,
    logger: silentLogger,
    onChange: (change) => changes.push(change),
  })
  mirror.start()
  return mirror
}

const at = (x: number) => ({ storage: 'vault', world: 'overworld', position: { x, y: 0, z: 0 } })

t.test('a delegate gets the present anchors, each change, and what it missed while closed', async (t) => {
  const mesh = new RegistryMesh()
  const { anchors } = mesh.server('a')
  const first = await mesh.settle(anchors.create(at(1)))
  const table = new Table()
  const changes: RegistryChange<Anchor>[] = []
  const mirror = mirrorOf(mesh, table, changes)
  await mesh.settle(mirror.caughtUp())
  t.same([...table.anchors.keys()], [first.id])
  table.failures = 3
  const second = await mesh.settle(anchors.create(at(2)))
  await mesh.settle(mirror.registered(second))
  t.equal(table.anchors.size, 2, 'a delegate that failed was called again')
  await mesh.settle(anchors.delete(first.id))
  await mesh.settle(mirror.unregistered(first.id))
  t.same(
    changes.map((change) => change.kind),
    ['registered', 'registered', 'unregistered'],
  )
  await mirror.stop()
  await t.rejects(mirror.caughtUp(), { code: 'NOT_RUNNING' })
  await mesh.settle(anchors.delete(second.id))
  const third = await mesh.settle(anchors.create(at(2)))
  table.last = 0
  const again = mirrorOf(mesh, table)
  await mesh.settle(again.caughtUp())
  t.same([...table.anchors.keys()], [third.id])
  await again.stop()
})

for (const [which, hasBeenCurrent, hasRows, isFilled] of [
  ['a table with rows gets nothing from a copy that has never been current', false, true, false],
  ['an empty table gets nothing from it either, since it may have lost its last row', false, false, false],
  ['a table with rows gets a copy that has been current', true, true, true],
] as const)
  t.test(`without a majority and a stored revision, ${which}`, async (t) => {
    const mesh = new RegistryMesh()
    const { anchors } = mesh.server('a')
    const first = await mesh.settle(anchors.create(at(1)))
    const second = await mesh.settle(anchors.create(at(2)))
    const table = new Table()
    if (hasRows) table.anchors.set(first.id, first)
    const barrier = t.capture(mesh.servers[0]!.store, 'barrier', () =>
      Promise.reject(new NoQuorumError('the copy is catching up')),
    )
    const mirror = mirrorOf(mesh, table, [], { ...CURRENT, hasBeenCurrent, isCurrent: false })
    await mesh.settle(mirror.caughtUp())
    t.equal(table.anchors.has(second.id), isFilled)
    barrier.restore()
    await mesh.settle(mirror.registered(second))
    t.same([...table.anchors.keys()], [first.id, second.id])
    await mirror.stop()
  })

t.test('during a split, a table gets the deletions that the copy shows, and gets them first', async (t) => {
  const mesh = new RegistryMesh()
  const { anchors } = mesh.server('a')
  const deleted = await mesh.settle(anchors.create(at(1)))
  await mesh.settle(anchors.delete(deleted.id))
  const created = await mesh.settle(anchors.create(at(2)))
  const table = new Table()
  table.anchors.set(deleted.id, deleted)
  t.capture(mesh.servers[0]!.store, 'barrier', () => Promise.reject(new NoQuorumError('the mesh is split')))
  const changes: RegistryChange<Anchor>[] = []
  const mirror = mirrorOf(mesh, table, changes)
  await mesh.settle(mirror.caughtUp())
  t.match(changes, [{ id: deleted.id }, { entity: created }])
  await mirror.stop()
})

/** A table that stores its revision, and has missed the deletion of its first anchor. */
async function behindADeletion() {
  const mesh = new RegistryMesh()
  const { anchors } = mesh.server('a')
  const deleted = await mesh.settle(anchors.create(at(1)))
  const kept = await mesh.settle(anchors.create(at(2)))
  const table = new StoringTable()
  for (const anchor of [deleted, kept]) await table.register(anchor, anchor.version)
  await mesh.settle(anchors.delete(deleted.id))
  return { anchors, deleted, kept, mesh, store: mesh.servers[0]!.store, table }
}

t.test('a removal by a comparison puts the stored revision ahead of any copy that has the row', async (t) => {
  const { kept, mesh, store, table } = await behindADeletion()
  const mirror = mirrorOf(mesh, table)
  await mesh.settle(mirror.caughtUp())
  t.same([...table.anchors.keys()], [kept.id])
  t.equal(table.stored, store.revision)
  await mirror.stop()
})

t.test('a removal that precedes an update waits for the journal, and the update covers both', async (t) => {
  const { anchors, deleted, kept, mesh, store, table } = await behindADeletion()
  const updated = await mesh.settle(anchors.update(kept.id, { metadata: { n: 1 } }))
  await mesh.settle(anchors.delete((await mesh.settle(anchors.create(at(3)))).id))
  const changes: RegistryChange<Anchor>[] = []
  const changesAtSecure: number[] = []
  const secure = async () => void changesAtSecure.push(changes.length)
  const mirror = mirrorOf(mesh, table, changes, { ...CURRENT, secure })
  await mesh.settle(mirror.caughtUp())
  t.same(changesAtSecure, [0])
  t.match(changes, [
    { id: deleted.id, revision: kept.version },
    { entity: updated, revision: store.revision },
  ])
  await mirror.stop()
})

t.test('a copy that has never been current brings no row back, whatever revision is stored', async (t) => {
  const mesh = new RegistryMesh()
  const removed = await mesh.settle(mesh.server('a').anchors.create(at(1)))
  const table = new StoringTable()
  table.stored = removed.version
  t.capture(mesh.servers[0]!.store, 'barrier', () => Promise.reject(new NoQuorumError('the disk is new')))
  const mirror = mirrorOf(mesh, table, [], { ...CURRENT, hasBeenCurrent: false, isCurrent: false })
  await mesh.settle(mirror.caughtUp())
  t.equal(table.anchors.size, 0)
  await mirror.stop()
})

const step = fc.oneof(
  fc.record({ kind: fc.constant('create' as const), x: fc.integer({ min: 0, max: 5 }) }),
  fc.record({ kind: fc.constant('update' as const), x: fc.integer({ min: 0, max: 5 }) }),
  fc.record({ kind: fc.constant('delete' as const), x: fc.integer({ min: 0, max: 5 }) }),
  fc.record({ kind: fc.constant('fail' as const), x: fc.integer({ min: 1, max: 3 }) }),
  fc.record({ kind: fc.constant('restart' as const), x: fc.constant(0) }),
  fc.record({ kind: fc.constant('pass' as const), x: fc.integer({ min: 0, max: 400 }) }),
)

t.test('whatever happens, the delegate ends with the state of the mesh', async () => {
  await fc.assert(
    fc.asyncProperty(fc.boolean(), fc.array(step, { maxLength: 30 }), async (storesRevision, steps) => {
      const mesh = new RegistryMesh()
      const { anchors } = mesh.server('a')
      const table = storesRevision ? new StoringTable() : new Table()
      let mirror = mirrorOf(mesh, table)
      for (const { kind, x } of steps) {
        const there = anchors.at(new WorldPosition('overworld', { x, y: 0, z: 0 }))
        if (kind === 'create' && !there) await mesh.settle(anchors.create(at(x)))
        if (kind === 'update' && there)
          await mesh.settle(anchors.update(there.id, { metadata: { n: there.version } }))
        if (kind === 'delete' && there) await mesh.settle(anchors.delete(there.id))
        if (kind === 'fail') table.failures = x
        if (kind === 'pass') await mesh.pass(x)
        if (kind === 'restart') {
          await mesh.settle(mirror.stop())
          table.last = table.stored !== undefined && storesRevision ? table.stored : 0
          mirror = mirrorOf(mesh, table)
        }
      }
      await mesh.settle(mirror.caughtUp(), 120_000)
      const { entries } = await anchors.list()
      const expected = entries.map(({ id, version }) => `${id} ${version}`).sort()
      const found = [...table.anchors.values()].map(({ id, version }) => `${id} ${version}`).sort()
      if (JSON.stringify(found) !== JSON.stringify(expected)) throw new Error(`${found} is not ${expected}`)
      if (storesRevision && new Set(table.versions).size !== table.versions.length)
        throw new Error(`registered twice: ${table.versions}`)
      await mesh.settle(mirror.stop())
    }),
    { numRuns: 200 },
  )
})
