import { cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { JournalFailedError, MeshNode } from '../../../src/index.js'
import { cutLinks } from '../../../src/node/internals.js'
import { createRealEnvironment } from '../../../src/platform/real-environment.js'
import { LOCAL_ANSWER_MS } from '../../../src/platform/run-file.js'
import { nonEmpty } from '../../non-empty.js'
import { until } from '../../until.js'
import { converged, LoopbackMesh, RAFT } from '../loopback-mesh.js'

const PATIENT = { timeoutMs: 120_000 }
const DIAMOND = 'minecraft:diamond'
const diamonds = (node: MeshNode) => node.storage('vault').quantity(DIAMOND)

/** Servers a and b with ten diamonds, which b has deposited. */
async function mesh(t: Test) {
  const servers = new LoopbackMesh(t)
  const a = await servers.start('a')
  const b = await servers.start('b', { peers: [a.address] })
  await b.ready
  await b.storage('vault').deposit(DIAMOND, 10).reached('STRONG', PATIENT)
  const data = join(servers.directory, 'b')
  return { servers, a, b, data, peers: [a.address] }
}

t.test('a copy of a running server writes as another replica, and deposits of both survive', async (t) => {
  const { servers, a, b, data, peers } = await mesh(t)
  const { replica } = b.status()
  cpSync(data, `${data}-copy`, { recursive: true })
  await a.stop()
  await b.storage('vault').deposit(DIAMOND, 5).durable
  await b.stop()

  const again = await servers.start('a', {
    listen: { host: '127.0.0.1', port: Number(new URL(peers[0]!).port) },
  })
  const copy = await servers.start('b', { peers, dataDir: `${data}-copy` })
  await copy.storage('vault').deposit(DIAMOND, 3).reached('STRONG', PATIENT)
  t.not(copy.status().replica, replica)
  t.equal(diamonds(again), 13n)
  await copy.stop()

  const original = await servers.start('b', { peers })
  await until(() => diamonds(again) === 18n && diamonds(original) === 18n)
  await until(() => converged(again, original))
})

t.test('a directory that was moved, or renamed, goes on as the same replica', async (t) => {
  const { servers, b, data, peers } = await mesh(t)
  const { replica } = b.status()
  await b.stop()
  renameSync(data, `${data}-renamed`)
  const renamed = await servers.start('b', { peers, dataDir: `${data}-renamed` })
  await renamed.storage('vault').deposit(DIAMOND, 1).reached('STRONG', PATIENT)
  t.equal(renamed.status().replica, replica)
  await renamed.stop()

  cpSync(`${data}-renamed`, `${data}-moved`, { recursive: true })
  writeFileSync(join(`${data}-moved`, 'moved'), '')
  const moved = await servers.start('b', { peers, dataDir: `${data}-moved` })
  await moved.storage('vault').deposit(DIAMOND, 1).reached('STRONG', PATIENT)
  t.equal(moved.status().replica, replica)
  await moved.stop()

  cpSync(`${data}-moved`, `${data}-copy`, { recursive: true })
  const copy = await servers.start('b', { peers, dataDir: `${data}-copy` })
  await copy.storage('vault').deposit(DIAMOND, 1).reached('STRONG', PATIENT)
  t.not(copy.status().replica, replica, 'the word of the operator served once')
})

t.test('writes that had no number yet when the directory was copied count once', async (t) => {
  const { servers, a, b, data, peers } = await mesh(t)
  const listen = { host: '127.0.0.1', port: Number(new URL(a.address).port) }
  await b.stop()
  await a.stop()
  const alone = await servers.start('b', { peers })
  await alone.storage('vault').deposit(DIAMOND, 5).durable
  await alone.stop()
  cpSync(data, `${data}-copy`, { recursive: true })

  const again = await servers.start('a', { listen })
  const copy = await servers.start('b', { peers, dataDir: `${data}-copy` })
  await copy.storage('vault').deposit(DIAMOND, 1).reached('STRONG', PATIENT)
  t.equal(diamonds(again), 11n, 'they are left to the original')
  t.equal(diamonds(copy), 16n)
  t.equal(copy.storage('vault').tryWithdraw(DIAMOND, 2), undefined, 'and so are their rights')
  await copy.stop()
  const original = await servers.start('b', { peers })
  await original.storage('vault').deposit(DIAMOND, 1).reached('STRONG', PATIENT)
  t.equal(diamonds(again), 17n)
  await original.stop()
  const last = await servers.start('b', { peers, dataDir: `${data}-copy` })
  await until(() => diamonds(last) === 17n && diamonds(again) === 17n)
  await until(() => converged(again, last))
})

t.test('an audit names both processes that have spent the same rights, and the amount', async (t) => {
  const { servers, a, b, data, peers } = await mesh(t)
  const { replica } = b.status()
  cpSync(data, `${data}-copy`, { recursive: true })
  cutLinks(b, ['a'])
  await until(() => a.status().links, { is: 0 })
  const copy = await servers.start('b', { peers, dataDir: `${data}-copy` })
  await copy.storage('vault').deposit(DIAMOND, 1).reached('STRONG', PATIENT)
  await copy.stop()

  // The operator is wrong: the original still runs.
  writeFileSync(join(`${data}-copy`, 'moved'), '')
  const moved = await servers.start('b', { peers, dataDir: `${data}-copy` })
  await until(() => moved.storage('vault').tryWithdraw(DIAMOND, 11) !== undefined)
  const { replica: other } = moved.status()
  await moved.flush()
  await until(() => diamonds(a), { is: 0n })
  await moved.stop()

  t.ok(b.storage('vault').tryWithdraw(DIAMOND, 4))
  cutLinks(b, [])
  await until(() => converged(a, b) && a.status().links === 1)
  const { outcome, servers: audited } = await a.audit.mesh({ timeoutMs: 2_000 })
  t.equal(outcome, 'mismatch')
  for (const { books } of nonEmpty(audited)) {
    t.equal(books?.overdrawnCount, 1)
    t.match(books?.overdrawn, [
      {
        item: DIAMOND,
        missing: 4n,
        withdrawnBy: [
          { serverId: 'b', replica, withdrawn: 4n },
          { serverId: 'b', replica: other, withdrawn: 11n },
        ],
      },
    ])
  }
})

t.test('a frozen server whose directory another process has taken acknowledges nothing', async (t) => {
  const { a, b, data } = await mesh(t)
  // As a replacement does that starts in the directory.
  for (const name of readdirSync(data)) if (name.startsWith('run-')) rmSync(join(data, name))
  // So long a server on a local disk believes that it has its directory.
  await delay(2 * LOCAL_ANSWER_MS)
  await t.rejects(async () => b.storage('vault').deposit(DIAMOND, 5).durable, JournalFailedError)
  t.throws(() => b.storage('vault').deposit(DIAMOND, 5), JournalFailedError)
  t.equal(b.status().journal, 'failed')
  t.equal(diamonds(a), 10n)
  await t.rejects(b.stop(), JournalFailedError)
})

t.test('an operator says that the original is gone: the copy reclaims its items at once', async (t) => {
  const { servers, a, b, data, peers } = await mesh(t)
  const { replica } = b.status()
  await b.stop()
  cpSync(data, `${data}-copy`, { recursive: true })
  const copy = await servers.start('b', { peers, dataDir: `${data}-copy` })
  await copy.storage('vault').deposit(DIAMOND, 1).reached('STRONG', PATIENT)
  t.same(copy.status().writtenElsewhere, [replica])
  t.notOk(copy.storage('vault').tryWithdraw(DIAMOND, 11), 'ten belong to the original')
  await copy.members.takeOver()
  t.same(copy.status().writtenElsewhere, [])
  await until(() => copy.storage('vault').tryWithdraw(DIAMOND, 11) !== undefined)
  await until(() => diamonds(a), { is: 0n })
  await copy.stop()
  const again = await servers.start('b', { peers, dataDir: `${data}-copy` })
  t.same(again.status().writtenElsewhere, [], 'that is remembered')
})

t.test(
  'a clone that nothing shows to be one: one of the two takes a new incarnation once both have written',
  async (t) => {
    const servers = new LoopbackMesh(t)
    const place = { machine: '', node: '1', born: '' }
    const environment = createRealEnvironment()
    environment.disk.placeOf = async () => place
    const { a, c } = await servers.linked({ a: {}, c: {} })
    const b = await servers.start('b', { peers: [a.address], environment })
    // A copy from before the last write of the admission would merely be an older one.
    await b.ready
    await b.storage('vault').deposit(DIAMOND, 10).reached('STRONG', PATIENT)
    const { replica } = b.status()
    const data = join(servers.directory, 'b')
    cpSync(data, `${data}-clone`, { recursive: true })
    cutLinks(b, ['c'])
    await until(() => b.status().links, { is: 1 })
    const clone = await servers.start('b', { peers: [c.address], dataDir: `${data}-clone`, environment })
    cutLinks(clone, ['a'])
    await until(() => b.status().replica !== replica)
    await b.storage('vault').deposit(DIAMOND, 5).reached('STRONG', PATIENT)
    await until(() => diamonds(a) === 15n && diamonds(c) === 15n)
  },
)

t.test('an attributed withdrawal that a copy makes before its new incarnation is settled', async (t) => {
  const { servers, a, b, data, peers } = await mesh(t)
  await a.storage('vault').deposit(DIAMOND, 20).reached('STRONG', PATIENT)
  await b.stop()
  cpSync(data, `${data}-copy`, { recursive: true })
  const copy = await servers.start('b', { peers, dataDir: `${data}-copy` })
  const { replica } = copy.status()
  const taken = copy.storage('vault').withdrawNow(DIAMOND, 15, { by: 'steve', mode: 'optimistic' })
  t.equal(taken.kind, 'provisional')
  t.equal(await taken.settled, 'confirmed')
  t.not(copy.status().replica, replica, 'it was made as the replica of the original')
  await until(() => diamonds(a), { is: 15n })
})

t.test('a copy leaves an unnumbered withdrawal to its original until it reclaims the rights', async (t) => {
  const { servers, a, b, data, peers } = await mesh(t)
  const listen = { host: '127.0.0.1', port: Number(new URL(a.address).port) }
  await b.stop()
  await a.stop()
  const alone = await servers.start('b', { peers })
  await alone.storage('vault').withdrawNow(DIAMOND, 4, { mode: 'optimistic' }).durable
  await alone.stop()
  cpSync(data, `${data}-copy`, { recursive: true })

  const again = await servers.start('a', { listen })
  const copy = await servers.start('b', { peers, dataDir: `${data}-copy` })
  const outcomes: string[] = []
  copy.on('settled', ({ state }) => outcomes.push(state))
  await copy.storage('vault').deposit(DIAMOND, 5).reached('STRONG', PATIENT)
  await copy.storage('vault').deposit(DIAMOND, 5).reached('STRONG', PATIENT)
  t.same(outcomes, [])
  await copy.members.takeOver()
  await until(() => outcomes.length > 0 && diamonds(again) === 16n)
  t.same(outcomes, ['confirmed'])
})

t.test('a checkpoint of the running process survives its new incarnation', async (t) => {
  const { servers, a, b, data, peers } = await mesh(t)
  const scope = { world: 'overworld' }
  const { replica } = b.status()
  cpSync(data, `${data}-copy`, { recursive: true })
  const { durable, mark } = b.checkpoints.begin(scope)
  await durable
  await b.storage('vault').deposit(DIAMOND, 3, { scope }).reached('STRONG', PATIENT)
  cutLinks(b, ['a'])
  await until(() => a.status().links, { is: 0 })
  const copy = await servers.start('b', { peers, dataDir: `${data}-copy` })
  await copy.storage('vault').deposit(DIAMOND, 1).reached('STRONG', PATIENT)
  await copy.stop()
  cutLinks(b, [])
  await until(() => b.status().replica !== replica)
  await b.members.takeOver()
  // This succeeds once the rights of both former replicas have been reclaimed.
  await until(() => b.storage('vault').tryWithdraw(DIAMOND, 11) !== undefined)
  const { remaining } = await b.checkpoints.reconcile({ scope, mark }, 'undo')
  t.same(remaining, [])
  await until(() => diamonds(a), { is: 0n })
})

t.test('a new incarnation does not report the anchors as deleted while it catches up', async (t) => {
  const servers = new LoopbackMesh(t)
  const a = await servers.start('a', { found: true, raft: RAFT })
  const options = { peers: [a.address], raft: RAFT }
  const b = await servers.start('b', options)
  const create = (x: number) =>
    a.anchors.create({ storage: 'vault', world: 'w', position: { x, y: 0, z: 0 } })
  const events: string[] = []
  b.on('event', ({ type }) => type.startsWith('ANCHOR') && events.push(type))
  await until(() => a.raft.view()?.role, { is: 'leader' })
  await create(1)
  await until(() => events.length, { is: 1 })
  const { replica } = b.status()
  const data = join(servers.directory, 'b')
  await b.storage('vault').deposit(DIAMOND, 1).reached('STRONG', PATIENT)
  cpSync(data, `${data}-copy`, { recursive: true })
  cutLinks(b, ['a'])
  await until(() => a.status().links, { is: 0 })
  const copy = await servers.start('b', { ...options, dataDir: `${data}-copy` })
  await copy.storage('vault').deposit(DIAMOND, 1).reached('STRONG', PATIENT)
  await copy.stop()
  cutLinks(b, [])
  await until(() => b.status().replica !== replica)
  await create(2)
  await until(() => events.length > 1)
  t.same(events, ['ANCHOR_CREATED', 'ANCHOR_CREATED'])
})

/** A stopped server b with a checkpoint and a later deposit, and a copy of its directory. */
async function copiedWithCheckpoint(t: Test) {
  const { servers, b, data, peers } = await mesh(t)
  const scope = { world: 'overworld' }
  const { mark } = b.checkpoints.begin(scope)
  await b.storage('vault').deposit(DIAMOND, 3, { scope }).reached('STRONG', PATIENT)
  const { replica } = b.status()
  await b.stop()
  const dataDir = `${data}-copy`
  cpSync(data, dataDir, { recursive: true })
  return { servers, replica, save: { scope, mark }, options: { peers, dataDir } }
}

t.test(
  'a directory that is declared the only copy keeps its items and checkpoints in every place',
  async (t) => {
    const { servers, replica, save, options } = await copiedWithCheckpoint(t)
    const first = await servers.start('b', { ...options, onlyCopy: true })
    await first.ready
    await first.stop()
    const dataDir = `${options.dataDir}-again`
    cpSync(options.dataDir, dataDir, { recursive: true })
    const second = await servers.start('b', { ...options, dataDir, onlyCopy: true })
    t.same((await second.checkpoints.reconcile(save, 'undo', PATIENT)).remaining, [])
    await second.storage('vault').withdraw(DIAMOND, 10, { mode: 'backed', ...PATIENT })
    t.equal(second.status().replica, replica)
  },
)

t.test('with confirmMoves, a directory in another place is untouched until its owner answers', async (t) => {
  const { servers, replica, save, options } = await copiedWithCheckpoint(t)
  const { dataDir } = options
  const start = (more = {}) => servers.start('b', { ...options, confirmMoves: true, ...more })
  const files = () =>
    readdirSync(dataDir, { withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ name }) => [name, readFileSync(join(dataDir, name), 'base64')])
  const before = files()
  await t.rejects(start(), { code: 'CONFIG_INVALID', message: /`moved` if.*`copy` if/ })
  t.same(files(), before)

  writeFileSync(join(dataDir, 'copy'), '')
  cpSync(dataDir, `${dataDir}-second`, { recursive: true })
  await t.rejects(start({ onlyCopy: true }), { message: /contradicts `onlyCopy`/ })
  writeFileSync(join(dataDir, 'moved'), '')
  await t.rejects(start(), { message: /contradicts the file `moved`/ })
  rmSync(join(dataDir, 'copy'))
  const moved = await start()
  t.same((await moved.checkpoints.reconcile(save, 'undo', PATIENT)).remaining, [])
  t.equal(moved.status().replica, replica)
  await moved.stop()
  writeFileSync(join(dataDir, 'copy'), '')
  await t.rejects(start(), { message: /cannot tell it from the original/ })

  const copy = await start({ dataDir: `${dataDir}-second` })
  await until(() => copy.status().replica !== replica)
  await t.rejects(copy.checkpoints.reconcile(save, 'undo'), { code: 'CHECKPOINT_UNKNOWN' })
  // The answer does not pass to a later copy.
  await until(() => !readdirSync(`${dataDir}-second`).includes('copy'))
})

t.test('onlyCopy is refused without a data directory', async (t) => {
  const options = { clusterId: 'c', serverId: 'a', secret: new Uint8Array(32).fill(1), onlyCopy: true }
  await t.rejects(MeshNode.start(options), { message: /onlyCopy: it needs a dataDir/ })
})

t.test('the refusals of a copy name the remedy, and onlyCopy reclaims its items later too', async (t) => {
  const { servers, save, options } = await copiedWithCheckpoint(t)
  const copy = await servers.start('b', options)
  const vault = copy.storage('vault')
  await vault.deposit(DIAMOND, 1).reached('STRONG', PATIENT)
  const locked = { message: /13 are out of reach.*silo-mesh reclaim.*onlyCopy/ }
  await t.rejects(vault.withdraw(DIAMOND, 5, { mode: 'backed', timeoutMs: 0 }), locked)
  t.throws(() => vault.withdrawNow(DIAMOND, 5, { mode: 'optimistic' }), locked)
  t.throws(() => vault.batch([{ item: DIAMOND, withdraw: 5 }]), locked)
  await t.rejects(copy.checkpoints.reconcile(save, 'undo'), {
    code: 'CHECKPOINT_UNKNOWN',
    message: /`moved`.*onlyCopy/,
  })
  await copy.stop()
  const declared = await servers.start('b', { ...options, onlyCopy: true })
  await until(() => declared.storage('vault').tryWithdraw(DIAMOND, 14) !== undefined)
})
