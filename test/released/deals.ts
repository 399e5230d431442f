import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { until } from '../until.js'
import { coinsAfter, HUB, MARKET, type Market, meet } from './market.js'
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

/** A keeper of the release holds the only lines of today's deals, and a plan says that the release's own deals have none. */
export async function checkKeptDeals(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const saves = join(servers.directory, 'saves')
  const old = await servers.startGame(release, 'hub', { ...HUB, keeper: true, saves })
  const options = {
    ...MARKET,
    defaults: '0.9' as const,
    role: 'member' as const,
    keeper: false,
    saves,
    peers: [old.node.address],
  }
  const desk = await servers.startGame(today, 'desk', options)
  const match = await servers.startGame(today, 'match', options)
  await (await match.logIn('ann')).session.close()
  const first = await until(async () => (await desk.players.earlier('ann'))[0])
  await match.node.storage('vault').deposit('game:coin', 7).durable
  const parties = await meet(match)
  for (let deals = 0; deals < 3; deals++) await parties.deal()
  const newest = async ({ node }: Market) =>
    (await node.ledger.search({ item: 'game:coin', limit: 1, ...PATIENT })).entries
  t.match(await newest(old), [{ amount: 7n }], 'the release gets no deal from a server that it asks')

  await match.node.stop({ depart: true })
  await until(async () => (await desk.node.ledger.search()).servers.some(({ state }) => state === 'gone'))
  t.match(await newest(desk), [{ amount: 7n }], 'nor does a search without deals from its copies')
  t.match((await old.node.ledger.sums(PATIENT)).sums, [{ net: 7n }])
  const plan = () => desk.node.players.planRestore('ann', { to: first!.id, saves: desk.saves, ...PATIENT })
  t.match(await plan(), {
    changes: [],
    deals: [{ amount: -30n, partners: ['player:bób', 'world:overworld/0,0'] }],
    dealsUncovered: [],
  })

  await (await meet(old)).deal()
  await (await desk.logIn('ann')).session.close()
  t.match(await plan(), {
    changes: [{ amount: 10n }],
    dealsUncovered: [/on server hub have no lines/],
    needsConsent: true,
  })
}

/** The lines of the release's deals keep a restore from doubling them, both in a server's own ledger and in a keeper's copies. */
export async function checkDealLines(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const shared = { defaults: '0.9', saves: join(servers.directory, 'saves') } as const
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
