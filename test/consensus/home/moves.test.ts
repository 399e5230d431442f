import t from 'tap'
import { type Backend, MemoryBackend, type MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh, type TestNodeOptions } from '../../../src/testing.js'

const at = (x: number) => ({ storage: 'vault', world: 'overworld', position: { x, y: 64, z: 0 } })
const LONG = { timeoutMs: 30_000 }

/** A backend that counts offers, and that can be away. */
class Store implements Backend {
  offers = 0
  isAway = false
  private readonly memory = new MemoryBackend()

  constructor(readonly name: string) {}

  readonly connect: Backend['connect'] = async (options) => {
    const session = await this.memory.connect(options)
    const cells: typeof session.cells = {
      ...session.cells,
      positions: (partition) =>
        this.isAway ? Promise.reject(new Error('away')) : session.cells.positions(partition),
      offer: (pieces) => {
        this.offers += 1
        return session.cells.offer(pieces)
      },
    }
    return { ...session, cells }
  }
}

async function three(mesh: TestMesh, options: TestNodeOptions) {
  const [a, b, c] = [
    await mesh.start('a', options),
    await mesh.start('b', options),
    await mesh.start('c', options),
  ]
  await mesh.pass(5_000)
  return { a, b, c, anchor: await mesh.passUntil(a.anchors.create(at(0), LONG)) }
}

const tokenOf = (mesh: TestMesh, node: MeshNode) =>
  mesh.passUntil(node.locks.executeAtomic('auction', async (lock) => lock.fencingToken, LONG))

t.test(
  'keys go to another backend, to the mesh, and back: tokens grow, and a lock keeps its holder',
  async (t) => {
    await using mesh = new TestMesh()
    const { a, b, c, anchor } = await three(mesh, {
      backend: new Store('old'),
      secondBackend: new Store('new'),
    })
    const deleted: string[] = []
    c.on('event', ({ type }) => void (type.includes('DELETE') && deleted.push(type)))
    let release = () => undefined as unknown
    const held = c.locks.executeAtomic(
      'held',
      () =>
        new Promise<void>((resolve) => {
          release = resolve
        }),
    )
    let token = await tokenOf(mesh, b)
    for (const [index, place] of ['new', 'mesh', 'old', 'mesh', 'new'].entries()) {
      const moved = (index % 2 === 0 ? a : b).home.move(place)
      await mesh.pass(20)
      t.ok(c.anchors.peek(anchor.id), 'reads go on')
      const meanwhile = c.anchors.create(at(index + 1), LONG)
      t.match(await mesh.passUntil(moved), { place, epoch: index + 1 })
      await mesh.passUntil(meanwhile)
      const next = await tokenOf(mesh, b)
      t.ok(next > token)
      token = next
      await t.rejects(mesh.passUntil(a.locks.executeAtomic('held', async () => undefined)), {
        code: 'LOCK_TIMEOUT',
      })
      t.same(
        [a, b, c].map((node) => node.status().strongProblem),
        [undefined, undefined, undefined],
      )
    }
    release()
    await mesh.passUntil(held)
    t.equal((await mesh.passUntil(a.anchors.list())).entries.length, 6)
    t.same(a.anchors.peek(anchor.id), anchor, 'with its version')
    t.same(deleted, [])
  },
)

t.test('two backends: what comes by one goes on by the other, and nothing echoes', async (t) => {
  await using mesh = new TestMesh()
  const [old, next] = [new Store('old'), new Store('new')]
  const { a } = await three(mesh, { backend: old, secondBackend: next })
  await mesh.passUntil(a.home.move('new'))
  const [left, right] = [
    await mesh.start('left', { backend: old }),
    await mesh.start('right', { backend: next }),
  ]
  left.storage('vault').deposit('stone', 7)
  await mesh.pass(20_000)
  t.equal(right.storage('vault').quantity('stone'), 7n)
  const offers = old.offers + next.offers
  await mesh.pass(10_000)
  t.equal(old.offers + next.offers, offers)
  t.match(right.home.view(), { place: 'new', problem: undefined }, 'a new server finds the home')
  await t.rejects(mesh.passUntil(left.anchors.create(at(1))), {
    code: 'HOME_MOVING',
    message: /give this server a backend with that name/,
  })
})

t.test(
  'a former home that comes back without the freeze is refused, also by a server that was away',
  async (t) => {
    await using mesh = new TestMesh()
    const secondBackend = new Store('new')
    const { a } = await three(mesh, { backend: new Store('old'), secondBackend })
    await mesh.passUntil(a.flush('STRONG'))
    mesh.crash('c')
    await mesh.passUntil(a.home.move('new'))
    const later = await mesh.passUntil(a.anchors.create(at(1)))
    const restored = { backend: new Store('old'), secondBackend }
    mesh.crash('a')
    for (const name of ['c', 'a']) {
      const node = await mesh.start(name, restored)
      await mesh.pass(5_000)
      t.match(node.home.view(), { place: 'new', epoch: 1 })
      t.ok(node.anchors.peek(later.id))
    }
  },
)

t.test('a mover that loses power at any moment completes the move, or has not begun it', async (t) => {
  for (const [strongKeys, place] of [
    ['backend', 'mesh'],
    ['mesh', 'old'],
  ] as const) {
    for (const afterMs of [0, 1, 3, 10, 40, 400]) {
      await using mesh = new TestMesh({ seed: afterMs })
      const options = { backend: new Store('old'), strongKeys }
      const { b, c, anchor } = await three(mesh, options)
      void b.home.move(place)
      await mesh.pass(afterMs)
      mesh.crash('b', { losePower: true })
      await mesh.pass(1_000)
      const again = await mesh.start('b', options)
      await mesh.pass(10_000)
      for (const node of [again, c]) await tokenOf(mesh, node)
      t.same(
        [again.home.view(), again.anchors.peek(anchor.id)],
        [c.home.view(), anchor],
        `to ${place}, after ${afterMs} ms`,
      )
    }
  }
})

t.test('a home that is gone for good is replaced only when the operator accepts the loss', async (t) => {
  await using mesh = new TestMesh()
  const backend = new Store('old')
  const { a, c, anchor } = await three(mesh, { backend, secondBackend: new Store('new') })
  const token = await tokenOf(mesh, c)
  backend.isAway = true
  await mesh.pass(3_000)
  await t.rejects(mesh.passUntil(a.home.move('new', { timeoutMs: 1_000 })), { code: 'NO_QUORUM' })
  await mesh.passUntil(a.home.move('new', { acceptDataLoss: true }))
  t.ok((await tokenOf(mesh, c)) > token)
  t.ok(c.anchors.peek(anchor.id))
})

t.test('a move that cannot work changes nothing', async (t) => {
  await using mesh = new TestMesh()
  const backend = new Store('old')
  const a = await mesh.start('a', { backend, secondBackend: new Store('new') })
  await mesh.start('b', { backend })
  await mesh.pass(5_000)
  await t.rejects(a.home.move('oracle'), { code: 'INVALID_ARGUMENT', message: /has mesh, old, new/ })
  await t.rejects(a.home.move('new'), { code: 'CONFLICT', message: /not connected to new: b/ })
  t.match(await a.home.move('old'), { place: 'old', epoch: 0 })
  await t.rejects(mesh.start('c', { backend, secondBackend: new Store('old') }), /both backends are called/)
  await t.rejects(mesh.start('d', { secondBackend: backend }), /there is no first backend/)
})

t.test('two servers with different homes both report it', async (t) => {
  for (const strongKeys of ['mesh', 'backend'] as const) {
    await using mesh = new TestMesh()
    const a = await mesh.start('a', { backend: new Store('old'), strongKeys, listen: { host: 'a', port: 0 } })
    const b = await mesh.start('b', { backend: new Store('old'), strongKeys: 'backend', peers: [a.address] })
    await mesh.pass(8_000)
    for (const node of [a, b]) t.match(node.status().strongProblem, /two strong homes/)
  }
})

for (const [from, to] of [
  ['mesh', 'store'],
  ['store', 'mesh'],
] as const)
  t.test(
    `a server that has stopped with a standing report follows a move from ${from} to ${to}`,
    async (t) => {
      await using mesh = new TestMesh()
      const options = {
        backend: new Store('store'),
        strongKeys: from === 'mesh' ? 'mesh' : 'backend',
      } as const
      const { a, c } = await three(mesh, options)
      await mesh.passUntil(c.stop())
      t.ok(coreOf(a).view.standingReportOf('c'))
      await mesh.passUntil(a.home.move(to, LONG))
      a.storage('vault').deposit('dirt', 3)
      await mesh.pass(10_000)
      const back = await mesh.start('c', options)
      await mesh.pass(20_000)
      t.strictSame([back.home.view().place, back.storage('vault').quantity('dirt')], [to, 3n])
    },
  )
