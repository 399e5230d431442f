import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { until } from '../until.js'
import { coinsAfter, HUB, MARKET, meet } from './market.js'
import type { Place } from './places.js'
import { type Build, run } from './releases.js'
import { PATIENT, Servers } from './servers.js'

const DEALER = fileURLToPath(new URL('./dealer-process.js', import.meta.url))

export async function checkDeals(t: Test, place: Place, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const saves = await place.create(t, servers.directory)
  for (const [deals, build] of [release, today, today].entries()) {
    const parties = await meet(await servers.startGame(build, 'hub', { ...HUB, saves }))
    t.same(parties.coins(), coinsAfter(deals))
    await parties.deal()
    await servers.stop()
  }
}

/** Today's build cancels or completes the cut in which a process of the release has died. */
export async function checkUnfinishedCut(
  t: Test,
  moment: 'before' | 'after',
  release: Build,
  today: Build,
): Promise<void> {
  const servers = new Servers(t)
  const saves = join(servers.directory, 'saves')
  const leftovers = () =>
    readdirSync(saves, { recursive: true, encoding: 'utf8' })
      .map((name) => extname(name))
      .filter((ending) => ['.committed', '.cut1', '.open'].includes(ending))
      .sort()
  await t.rejects(
    run(process.execPath, [DEALER, release.folder, servers.directory, moment], servers.directory),
  )
  t.same(
    leftovers(),
    moment === 'before' ? ['.cut1', '.cut1', '.cut1', '.open'] : ['.committed', '.cut1', '.cut1'],
  )

  const parties = await meet(await servers.startGame(today, 'hub', { ...HUB, saves }))
  t.same(parties.coins(), coinsAfter(moment === 'before' ? 0 : 1))
  await parties.deal()
  await servers.stop()
  t.same(leftovers(), [])
}

/** The release moves its mesh to a copy of the players' store, which only the seal tells from the original. */
export async function checkSeal(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const [original, copy] = [join(servers.directory, 'original'), join(servers.directory, 'copy')]
  const start = (build: Build, saves: string) => servers.startGame(build, 'hub', { ...HUB, saves })
  await (await meet(await start(release, original))).deal()
  await servers.stop()
  cpSync(original, copy, { recursive: true })
  const identity = readFileSync(join(copy, 'players/silo-store'), 'utf8').trim()
  await start(release, copy)
  await servers.command(release, 'saves', 'use-store', identity, '--for', 'players', '--yes', '-d', 'hub')
  await servers.stop()

  await t.rejects((await start(today, original)).logIn('ann'), {
    code: 'SAVE_STORE_FOREIGN',
    message: /another copy/,
  })
  await servers.stop()
  t.same((await meet(await start(today, copy))).coins(), coinsAfter(1))
}

/** The release writes no lines for deals, so a plan that reaches across one of them needs consent. */
export async function checkDealsWithoutLines(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const options = { ...HUB, saves: join(servers.directory, 'saves') }
  const old = await servers.startGame(release, 'hub', options)
  await (await old.logIn('ann')).session.close()
  const first = await until(async () => (await old.players.earlier('ann'))[0])
  await (await meet(old)).deal()
  await servers.stop()

  const hub = await servers.startGame(today, 'hub', options)
  await (await hub.logIn('ann')).session.close()
  t.match(await hub.node.players.planRestore('ann', { to: first.id, saves: hub.saves, ...PATIENT }), {
    dealsUncovered: [/on server hub have no lines/],
    needsConsent: true,
  })
}

/** A keeper of the release holds the only lines of today's deals, and a restore on today's server counts them. */
export async function checkKeptDeals(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const saves = join(servers.directory, 'saves')
  const old = await servers.startGame(release, 'hub', { ...HUB, keeper: true, saves })
  const options = { ...MARKET, role: 'member' as const, keeper: false, saves, peers: [old.node.address] }
  const desk = await servers.startGame(today, 'desk', options)
  const match = await servers.startGame(today, 'match', options)
  await (await match.logIn('ann')).session.close()
  const first = await until(async () => (await desk.players.earlier('ann'))[0])
  const parties = await meet(match)
  for (let deals = 0; deals < 3; deals++) await parties.deal()
  await match.node.stop({ depart: true })
  await until(async () => (await desk.node.ledger.search()).servers.some(({ state }) => state === 'gone'))
  t.match(await desk.node.players.planRestore('ann', { to: first.id, saves: desk.saves, ...PATIENT }), {
    changes: [],
    deals: [{ amount: -30n, partners: ['player:bób', 'world:overworld/0,0'] }],
    dealsUncovered: [],
  })
}

/** The lines of the release's deals keep a restore from doubling them, both in a server's own ledger and in a keeper's copies. */
export async function checkDealLines(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const shared = { saves: join(servers.directory, 'saves') }
  const ofHub = { ...HUB, ...shared, keeper: true }
  const old = await servers.startGame(release, 'hub', ofHub)
  const ofMatch = { ...MARKET, ...shared, role: 'member' as const, keeper: false, peers: [old.node.address] }
  const match = await servers.startGame(release, 'match', ofMatch)
  await (await match.logIn('ann')).session.close()
  const first = await until(async () => (await old.players.earlier('ann'))[0])
  const parties = await meet(match)
  for (let deals = 0; deals < 2; deals++) await parties.deal()
  await match.node.stop({ depart: true })
  await until(async () => (await old.node.ledger.search()).servers.some(({ state }) => state === 'gone'))
  await (await meet(old)).deal()
  await servers.stop()

  const hub = await servers.startGame(today, 'hub', ofHub)
  t.match(await hub.node.players.planRestore('ann', { to: first.id, saves: hub.saves, ...PATIENT }), {
    changes: [],
    deals: [{ amount: -30n, partners: ['player:bób', 'world:overworld/0,0'] }],
    dealsUncovered: [],
  })
  t.same((await meet(hub)).coins(), coinsAfter(3))
}

/** Each meeting takes the players from a server of the other version. */
export async function checkMixedDeals(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const saves = join(servers.directory, 'saves')
  const old = await servers.startGame(release, 'hub', { ...HUB, saves })
  const current = await servers.startGame(today, 'mine', { ...MARKET, saves, peers: [old.node.address] })
  for (const [deals, game] of [old, current, old, current].entries()) {
    const parties = await meet(game)
    t.same(parties.coins(), coinsAfter(deals))
    await parties.deal()
    await parties.leaveStall()
  }
}
