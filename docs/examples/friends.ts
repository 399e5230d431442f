import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { redeemInvite } from 'silo-mesh'
import { type GameServer, type ItemCounts, type LoadOptions, startServer } from 'silo-mesh/server'

interface Hero {
  bag: ItemCounts
}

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
