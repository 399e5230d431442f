import type { Test } from 'tap'
import type { Container, MeshNode } from '../../src/index.js'
import type { RemoteSave } from '../../src/saves/core/remote-save.js'
import type { RemoteSession } from '../../src/saves/remote/remote-sessions.js'
import { until } from '../until.js'
import { checkContents, checkGoesOn, checkListing, writeContents } from './contents.js'
import type { Build } from './releases.js'
import { anchorAt, LOOPBACK, listenAgain, PATIENT, Servers } from './servers.js'

const ORE = 'minecraft:iron_ore'
const DIRT = 'minecraft:dirt'
const STRONGLY = { linearizable: true, ...PATIENT }

/** Starts a server of the release and one of today's. The founder is the only voter, and so leads the strong group. */
async function pair(servers: Servers, release: Build, today: Build, founder: 'old' | 'new') {
  const builds = { old: release, new: today }
  const other = founder === 'old' ? 'new' : 'old'
  const first = await servers.start(builds[founder], founder, { found: true, listen: LOOPBACK })
  const second = await servers.start(builds[other], other, { peers: [first.address] })
  await second.ready
  return founder === 'old' ? { old: first, current: second } : { old: second, current: first }
}

/** Items, rights, strong keys and locks pass between the two versions in both directions. */
export async function checkMixedMesh(
  t: Test,
  release: Build,
  today: Build,
  founder: 'old' | 'new',
): Promise<void> {
  const { old, current } = await pair(new Servers(t), release, today, founder)
  const contents = await writeContents(release, old, current)
  await checkContents(t, current, contents)
  await checkListing(t, current, contents)

  const [here, there] = [current.storage('shop'), old.storage('shop')]
  there.deposit(ORE, 10)
  there.deposit(DIRT, 10)
  here.deposit('minecraft:sand', 10)
  await Promise.all([old, current].map((node) => node.flush('STRONG', PATIENT)))
  await until(() => here.quantity(DIRT) === 10n && there.quantity('minecraft:sand') === 10n, {
    what: 'the shop is replicated',
  })
  t.match(await here.take(ORE, 64, PATIENT), { amount: 10n, kind: 'backed' }, 'take borrows what there is')
  t.equal(here.tryWithdraw(DIRT, 4), undefined, 'the first poll lacks the rights')
  await until(() => here.tryWithdraw(DIRT, 4), { what: 'a poll has borrowed them' })
  const provisional = there.withdrawNow('minecraft:sand', 10)
  t.equal(await provisional.settled, 'confirmed', 'the old server borrows too')
  const left = (shop: typeof here) => [ORE, DIRT, 'minecraft:sand'].map((item) => shop.quantity(item)).join()
  await until(() => left(here) === '0,6,0' && left(there) === '0,6,0', { what: 'both agree on what is left' })

  await checkGoesOn(t, old, current, contents)
  t.equal((await old.audit.mesh(PATIENT)).outcome, 'balanced', 'the audit of the old server')
}

/** The old server leads, stores and outlives strong keys that it does not know, and has them after its upgrade. */
export async function checkNewerKeys(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const { old, current } = await pair(servers, release, today, 'old')
  const from = await anchorAt(current, 'quarry', 1)
  const to = await anchorAt(current, 'bank', 2)
  const place = { world: 'overworld', position: { x: 3, y: 64, z: 0 } }
  const capacity = { items: 500n, kinds: 9 }
  await current.storages.create({ id: 'bank', capacity, metadata: { tier: 'iron' } }, PATIENT)
  const input = await current.containerTransfers.create(
    { ...place, anchor: to.id, direction: 'input' },
    PATIENT,
  )
  const link = { from: from.id, to: to.id, rate: 1_000 }
  const excluding = await current.transfers.create({ ...link, items: ['*', `!${DIRT}`] }, PATIENT)
  const stocked = await current.transfers.create({ ...link, items: ['minecraft:clay'] }, PATIENT)
  const leaving = await current.transfers.update(stocked.id, { leaveInStorage: 2 }, PATIENT)
  await current.stop()

  t.match(await old.storages.get('bank', STRONGLY), { metadata: { tier: 'iron' } })
  t.same(
    (await old.transfers.list(STRONGLY)).entries.map(({ id }) => id),
    [excluding.id],
    'it sees neither a container transfer nor one with a stock level',
  )
  await old.storages.update('bank', { metadata: { tier: 'gold' } }, PATIENT)
  await old.anchors.update(to.id, { metadata: { owner: 'Zoë' } }, PATIENT)
  await t.rejects(
    old.transfers.update(excluding.id, { rate: 5 }, PATIENT),
    { code: 'INVALID_ARGUMENT' },
    'the old server cannot rewrite the exclusions',
  )
  await t.rejects(old.transfers.update(leaving.id, { rate: 5 }, PATIENT), { code: 'NOT_FOUND' })

  // A plain transfer out of the same storage shows when the old server has had its turn at moving items.
  await until(() => old.transfers.owned().has(excluding.id), { what: 'the old server owns the transfer' })
  const quarry = old.storage('quarry')
  for (const item of [DIRT, ORE, 'minecraft:clay', 'minecraft:sand']) quarry.deposit(item, 5)
  const pit = await anchorAt(old, 'pit', 4)
  const plain = await old.transfers.create({ ...link, to: pit.id, items: ['minecraft:sand'] }, PATIENT)
  await until(() => old.storage('pit').quantity('minecraft:sand'), {
    is: 5n,
    what: 'the plain transfer has run',
  })
  await old.transfers.delete(plain.id, PATIENT)
  t.strictSame(
    [quarry.quantity(DIRT), quarry.quantity(ORE), quarry.quantity('minecraft:clay')],
    [5n, 5n, 5n],
    'it moves nothing that it cannot filter',
  )
  const listen = listenAgain(old)
  await old.stop()

  const upgraded = await servers.start(today, 'old', { found: true, listen })
  await servers.start(today, 'new', { peers: [upgraded.address] })
  t.has(await upgraded.storages.get('bank', STRONGLY), { capacity, metadata: { tier: 'gold' } })
  t.same(await upgraded.containerTransfers.get(input.id, STRONGLY), input)
  t.same(await upgraded.transfers.get(excluding.id, STRONGLY), excluding)
  using _ = upgraded.containers.attach(chestOf('minecraft:wheat', 7), { ...place, scope: null })
  const bank = upgraded.storage('bank')
  await until(() => bank.quantity(ORE) === 5n && bank.quantity('minecraft:wheat') === 7n, {
    what: 'both transfers run',
  })
  t.equal(upgraded.storage('quarry').quantity(DIRT), 5n, 'the excluded item stays')
  t.same(await upgraded.transfers.get(leaving.id, STRONGLY), leaving)
}

/** A save travels from the old server to a game in another process, and a downgrade of its next owner breaks no link. */
export async function checkSaves(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const { old, current } = await pair(servers, release, today, 'new')
  const scope = { player: 'ann' }
  const open = async (node: MeshNode, save: RemoteSave, timeoutMs: number) => {
    let session: RemoteSession | undefined
    await until(
      () => {
        session = node.saves.remote.open(scope, save, { timeoutMs, request: {} })
        return session
      },
      { what: 'the save is open' },
    )
    node.saves.remote.confirm(session!.mark, session!.position, false)
    return session!
  }
  const ignore = () => undefined
  const marks: string[] = []
  const write = ({ mark }: { mark: string }) => {
    // The store fails after the first save, which therefore lacks the deposit.
    if (marks.push(mark) > 1) throw new Error('the store is down')
  }
  const callbacks = { read: ignore, write, apply: ignore, correct: ignore, snapshot: () => 0 }
  const first = await old.saves.open(scope, callbacks)
  old.storage('vault').deposit(ORE, 5, { scope: first.scope })
  const second = await open(current, { mark: marks[0]! }, PATIENT.timeoutMs)
  t.equal(old.storage('vault').quantity(ORE), 0n, 'the old server has undone the deposit')
  await old.stop()

  const upgraded = await servers.start(today, 'old', { peers: [current.address] })
  const third = await open(upgraded, second, PATIENT.timeoutMs)
  await upgraded.stop()
  const downgraded = await servers.start(release, 'old', { peers: [current.address] })
  await downgraded.ready
  await until(() => current.members.list().some(({ version }) => version === '0.2.0'), {
    what: 'the downgrade is known',
  })
  await t.rejects(open(current, third, 2_000), {
    code: 'SAVE_OWNER_UNAVAILABLE',
    message: /upgrade it again/,
  })
}

function chestOf(item: string, amount: number): Container {
  let left = amount
  return {
    contents: () => [{ item, amount: left }],
    extract(_item, most) {
      const taken = Math.min(most, left)
      left -= taken
      return taken
    },
    insert: () => 0,
  }
}
