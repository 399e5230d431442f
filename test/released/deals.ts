import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { extname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { coinsAfter, HUB, MARKET, meet } from './market.js'
import type { Place } from './places.js'
import { type Build, run } from './releases.js'
import { Servers } from './servers.js'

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
