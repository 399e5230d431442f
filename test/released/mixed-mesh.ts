import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../until.js'
import { checkContents, checkGoesOn, checkListing, writeContents } from './contents.js'
import { HUB, MARKET } from './market.js'
import type { Build } from './releases.js'
import { LOOPBACK, PATIENT, Servers } from './servers.js'

const ORE = 'minecraft:iron_ore'
const DIRT = 'minecraft:dirt'

/**
 * Starts a server of the release and one of today's. The founder is the only voter, and so leads the strong group. Neither
 * is a keeper, so rights stay where they were deposited.
 */
async function pair(servers: Servers, release: Build, today: Build, founder: 'old' | 'new') {
  const builds = { old: release, new: today }
  const other = founder === 'old' ? 'new' : 'old'
  const first = await servers.start(builds[founder], founder, {
    found: true,
    listen: LOOPBACK,
    keeper: false,
  })
  const second = await servers.start(builds[other], other, { peers: [first.address], keeper: false })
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
  const provisional = there.withdrawNow('minecraft:sand', 10, { mode: 'optimistic' })
  t.equal(await provisional.settled, 'confirmed', 'the old server borrows too')
  const left = (shop: typeof here) => [ORE, DIRT, 'minecraft:sand'].map((item) => shop.quantity(item)).join()
  await until(() => left(here) === '0,6,0' && left(there) === '0,6,0', { what: 'both agree on what is left' })

  await checkGoesOn(t, old, current, contents)
  t.equal((await old.audit.mesh(PATIENT)).outcome, 'balanced', 'the audit of the old server')
}

/** `doctor` of either version is content with the other's protections. */
export async function checkProtections(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const saves = join(servers.directory, 'saves')
  const old = await servers.startGame(release, 'old', { ...HUB, saves })
  const current = await servers.startGame(today, 'new', { ...MARKET, saves, peers: [old.node.address] })
  for (const game of [old, current]) await (await game.logIn('ann')).session.close()
  const adviceOf = async (build: Build, server: string) =>
    (await servers.doctor(build, server)).advice.filter(({ topic }) => topic === 'protections')

  t.same([await adviceOf(today, 'new'), await adviceOf(release, 'old')], [[], []])
}
