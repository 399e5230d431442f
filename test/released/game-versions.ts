/** Saves that carry the `version` of their game. */
import { join } from 'node:path'
import type { Test } from 'tap'
import { coinsAfter, HUB, MARKET, meet } from './market.js'
import type { Place } from './places.js'
import type { Build } from './releases.js'
import { Servers } from './servers.js'

const TOO_NEW = { code: 'SAVE_TOO_NEW' }

function marketOf(version: number) {
  return { player: { ...MARKET.player, version }, chunk: { ...MARKET.chunk, version } }
}

export async function checkVersionedSaves(
  t: Test,
  place: Place,
  release: Build,
  today: Build,
): Promise<void> {
  const servers = new Servers(t)
  const saves = await place.create(t, servers.directory)
  const start = (build: Build, version: number) =>
    servers.startGame(build, 'hub', { ...HUB, ...marketOf(version), saves })
  await (await meet(await start(release, 3))).deal()
  await servers.stop()

  const older = await start(today, 2)
  await t.rejects(older.logIn('ann'), TOO_NEW)
  await t.rejects(older.loadChunk('overworld/0,0'), TOO_NEW)
  await servers.stop()
  t.same((await meet(await start(today, 3))).coins(), coinsAfter(1))
}

/** A rolling update of the game and of silo-mesh at once. */
export async function checkMixedVersions(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const saves = join(servers.directory, 'saves')
  const old = await servers.startGame(release, 'hub', { ...HUB, ...marketOf(3), saves })
  const current = await servers.startGame(today, 'mine', {
    ...marketOf(4),
    saves,
    peers: [old.node.address],
  })
  const before = await meet(old)
  await before.deal()
  await before.leaveStall()

  const after = await meet(current)
  await after.deal()
  await t.rejects(old.logIn('ann'), TOO_NEW)
  // The refused login has left the sessions open.
  await after.deal()
  t.same(after.coins(), coinsAfter(3))
}
