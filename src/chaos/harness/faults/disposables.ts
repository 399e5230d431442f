import { ProcessFailure } from '../../../platform/forked-program.js'
import { removeTree } from '../../../platform/temporary-directory.js'
import type { AddedKind } from '../../script.js'
import type { ChaosServer } from '../chaos-server.js'
import type { FaultRecipe } from '../scripted-fault.js'
import { PATIENCE_MS, type Stage } from '../stage.js'
import { split } from './network.js'
import { list, seen, theyAre } from './words.js'

/** Starts a further server, which takes players once it is ready. Returns its name. */
export async function addServer(stage: Stage, kind: AddedKind): Promise<string> {
  const name = stage.claimName()
  stage.added.set(name, kind)
  const server = await stage.addServer(name)
  await server.start()
  await server.load()
  await server.play()
  return name
}

export function destroy(stage: Stage, names: readonly string[]): FaultRecipe {
  const servers = names.map((name) => disposable(stage, name))
  const begin = async () => {
    const startMs = stage.now()
    await Promise.all(servers.map((server) => vanish(stage, server)))
    return async () => {
      await untilRetired(stage, names)
      return seen(stage.now() - startMs, 'ms until the mesh had retired them')
    }
  }
  const title = `${theyAre(names)} killed, and the data is deleted`
  return { title, servers: names, down: names, lostDisk: names, begin }
}

export function cutOffUntilRetired(stage: Stage, name: string): FaultRecipe {
  const server = disposable(stage, name)
  const players = stage.requirePlayers()
  const begin = async () => {
    await stage.until(`a player on ${name}`, async () => players.playersOn(name).length > 0)
    const held = players.playersOn(name)
    const release = players.hold(held)
    const others = [...stage.servers.keys()].filter((other) => other !== name)
    const heal = await split(stage, others, [name]).begin()
    return async () => {
      await untilRetired(stage, [name])
      await heal()
      await stage.until(
        `the end of the sessions on ${name}`,
        async () => (await server.call('sessions', undefined)) === 0,
      )
      release()
      await vanish(stage, server)
      return seen(held.length, 'players stayed until the server found itself retired')
    }
  }
  const servers = [name]
  return { title: `${name} is cut off with its players`, servers, down: servers, lostDisk: servers, begin }
}

/** Records on each running server whether items are still out of reach, and whether a write reaches `QUORUM`. The judge decides. */
export async function probeRecovery(stage: Stage): Promise<void> {
  const probe = () => Promise.all(stage.awake.map((server) => server.call('recovery', undefined)))
  await stage.becomes(PATIENCE_MS, async () => {
    const found = await probe()
    stage.recoveries.splice(0, Number.POSITIVE_INFINITY, ...found)
    return found.every(({ hasQuorum, locked }) => hasQuorum && locked === 0)
  })
}

/** @throws ProcessFailure */
function disposable(stage: Stage, name: string): ChaosServer {
  if (stage.added.get(name) === 'disposable') return stage.server(name)
  throw new ProcessFailure(`${name} is not disposable: start such a server with add('disposable')`)
}

async function vanish(stage: Stage, server: ChaosServer): Promise<void> {
  await server.kill()
  stage.noteDeparture(server)
  await removeTree(server.dataDir)
}

function untilRetired(stage: Stage, names: readonly string[]): Promise<void> {
  return stage.until(`the retirement of ${list(names)}`, async () => {
    const lasting = stage.awake.filter(({ id }) => stage.added.get(id) !== 'disposable')
    const states = await Promise.all(lasting.map((server) => server.call('state', undefined)))
    return states.every(({ members }) => !names.some((name) => members.includes(name)))
  })
}
