import { ProcessFailure } from '../../../platform/forked-program.js'
import type { FaultRecipe } from '../scripted-fault.js'
import type { Stage } from '../stage.js'
import { seen } from './words.js'

/** A step of a rolling deployment. The new server is sent players as soon as it is linked, which is too soon. */
export function replace(stage: Stage, name: string): FaultRecipe {
  const old = stage.server(name)
  const successor = stage.claimName()
  const begin = async () => {
    const startMs = stage.now()
    const server = await stage.addServer(successor, old)
    await server.start()
    await stage.until(`a link of ${successor}`, async () => (await server.call('state', undefined)).links > 0)
    await server.play()
    // `startServer` admits nobody during the first load, which may outlast the patience for a login.
    if (!stage.cast.assemblesByHand) await server.load()
    await stage.players?.openOldVaults(server)
    await server.load()
    const loadedMs = stage.now() - startMs
    if (stage.cast.copiesPacks && !(await server.call('hasCopiedPacks', undefined)))
      throw new ProcessFailure(`${successor} has loaded the old vaults without copying a peer's packs`)
    return async () => {
      const notLeft = await old.depart()
      if (notLeft !== null) throw new ProcessFailure(`${name} has not left: ${notLeft}`)
      stage.noteDeparture(old)
      return seen(loadedMs, `ms until ${successor} was ready`)
    }
  }
  return { title: `${name} is replaced by ${successor}`, servers: [name], begin }
}
