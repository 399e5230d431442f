/** What 1.0.0 has added so that the mesh can judge a save without its server: tallies, and the numbers of saves. */
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { retireLost } from './lost-servers.js'
import { HUB, MARKET } from './market.js'
import { type Build, run } from './releases.js'
import { Servers } from './servers.js'

const LOST_DISK = fileURLToPath(new URL('./lost-disk-process.js', import.meta.url))
const COIN = 'game:coin'

/** The stored save still has 30 coins that are in the vault, and the undo log is gone. */
export async function checkTallies(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const { directory } = servers
  await t.rejects(run(process.execPath, [LOST_DISK, release.folder, directory], directory), /moved$/)
  rmSync(join(directory, 'lost'), { recursive: true })

  const saves = join(directory, 'saves')
  const hub = await servers.launchGame(today, 'hub', { ...HUB, saves })
  // A server that has restarted votes only once it has heard a peer.
  await servers.startGame(today, 'mine', { ...MARKET, saves, peers: [hub.node.address] })
  await retireLost(hub.node)
  const { state } = await hub.logIn('ann')
  t.strictSame([state, hub.node.storage('vault').quantity(COIN)], [{ [COIN]: 60 }, 40n])
}

/** The hub has never had the player, so only the number that it has replicated shows that the save is outdated. */
export async function checkSaveNumbers(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const [saves, copy] = [join(servers.directory, 'saves'), join(servers.directory, 'copy')]
  const old = await servers.startGame(release, 'hub', { ...HUB, saves })
  const mine = await servers.startGame(release, 'mine', { ...MARKET, saves, peers: [old.node.address] })
  for (const player of ['ann', 'bób']) await (await mine.logIn(player)).session.close()
  cpSync(saves, copy, { recursive: true })
  const { session } = await mine.logIn('ann')
  session.storage('vault').insert(COIN, 10)
  await session.close()
  await servers.stop()
  rmSync(saves, { recursive: true })
  cpSync(copy, saves, { recursive: true })

  const hub = await servers.launchGame(today, 'hub', { ...HUB, saves })
  await t.rejects(hub.logIn('ann'), { code: 'SAVE_UNVERIFIABLE' })
  t.same((await hub.logIn('bób')).state, { [COIN]: 100 })
}
