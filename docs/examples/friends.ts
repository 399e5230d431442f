import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import {
  type GameServer,
  type ItemCounts,
  type LoadOptions,
  redeemInvite,
  startServer,
} from 'silo-mesh/server'

interface Hero {
  bag: ItemCounts
}

/**
 * Give each home its own `serverId`, and never change it, because it becomes part of its players' ids. Only the first
 * start needs the token. Chunks need `onlyMeshStore: false` and such ids too. Use the long id in every command, and
 * run it on that player's home.
 *
 * `doctor` remarks that the servers keep their players in different stores, which is intended here, so do not run
 * `saves use-store`. While the keeper is off, players can log in and insert, but the idle items are out of reach. A
 * home that restarts after a crash loads a save with unsaved insertions only once another server answers.
 */
export async function startAtHome(serverId: string, folder: string, token = '') {
  const [dataDir, joined] = [`${folder}/mesh`, `${folder}/joined.json`]
  if (!existsSync(joined))
    writeFileSync(joined, JSON.stringify(await redeemInvite({ token, serverId, directory: dataDir })))
  return startServer<Hero>({
    ...JSON.parse(readFileSync(joined, 'utf8')),
    dataDir,
    saves: `${folder}/saves`,
    player: {
      create: () => ({ bag: { 'minecraft:diamond': 64 } }),
      inventory: (hero) => hero.bag,
      session: { onlyMeshStore: false }, // Each home has its own folder of players.
    },
  })
}

export async function logInAtHome(server: GameServer<Hero>, account: string, options?: LoadOptions) {
  const id = `${account}@${server.node.identity.serverId}` // The other home may have a Steve too.
  const { session, state } = await server.logIn(id, options)
  return { session, state, vault: session.storage(`vault:${id}`), market: session.storage('market') }
}
