import { ProcessFailure } from '../../../platform/forked-program.js'
import type { ChaosServer } from '../chaos-server.js'
import type { FaultRecipe } from '../scripted-fault.js'
import type { Stage } from '../stage.js'
import { list, seen, sum, theyAre } from './words.js'

type Names = readonly string[]

export function kill(stage: Stage, servers: Names): FaultRecipe {
  return gone(stage, `${theyAre(servers)} killed`, servers, (server) => server.kill())
}

export function stop(stage: Stage, servers: Names): FaultRecipe {
  return gone(stage, `${theyAre(servers)} stopped and started again`, servers, (server) => server.stop())
}

export function upgrade(stage: Stage, name: string): FaultRecipe {
  return gone(stage, `${name} is upgraded`, [name], (server) => {
    server.previous = undefined
    return server.stop()
  })
}

export function freeze(stage: Stage, servers: Names): FaultRecipe {
  const begin = async () => {
    const frozen = servers.map((name) => stage.server(name))
    for (const server of frozen) server.freeze()
    return async () =>
      frozen.flatMap((server) => {
        server.thaw()
        return seen(
          stage.environment.clock.monotonicMs() - server.lastNewsMs,
          `ms without a sign of life from ${server.id}`,
        )
      })
  }
  return { title: `${theyAre(servers)} frozen`, servers, down: servers, begin }
}

export function stall(stage: Stage, name: string): FaultRecipe {
  const players = stage.requirePlayers()
  const frozen = freeze(stage, [name])
  const begin = async () => {
    let friends: string[] = []
    await stage.until(`two players on ${name}`, async () => {
      friends = await stage.server(name).call('handAround', undefined)
      return friends.length > 0
    })
    const release = players.hold(friends)
    const thaw = await frozen.begin()
    return () => {
      release()
      return thaw()
    }
  }
  return { ...frozen, title: `the game on ${name} stalls`, begin }
}

export function setClock(stage: Stage, name: string, offsetMs: number): FaultRecipe {
  const set = (offset: number) =>
    onRunning(stage, [name], (server) => server.call('clock', { offsetMs: offset }))
  const begin = async () => {
    await set(offsetMs)
    return async () => {
      await set(0)
      return seen(Math.abs(offsetMs), 'ms off')
    }
  }
  return { title: `the clock of ${name} is off by ${offsetMs / 1000} s`, servers: [name], begin }
}

export function slowTicks(stage: Stage, servers: Names): FaultRecipe {
  const set = (isSlow: boolean) => onRunning(stage, servers, (server) => server.call('slowTicks', isSlow))
  const begin = async () => {
    await set(true)
    return async () => seen(sum(await set(false)), 'slow ticks')
  }
  return { title: `the game on ${list(servers)} has five ticks a second`, servers, begin }
}

export function loseBackend(stage: Stage, how: 'killed' | 'frozen'): FaultRecipe {
  const { backend } = stage
  if (!backend) throw new ProcessFailure('this fault needs --backend')
  const begin = async () => {
    const startMs = stage.now()
    await (how === 'killed' ? backend.kill() : backend.freeze())
    return async () => {
      await (how === 'killed' ? backend.start() : backend.thaw())
      return seen(stage.now() - startMs, 'ms without the backend')
    }
  }
  return { title: `the backend is ${how}`, servers: [...stage.servers.keys()], begin }
}

/**
 * Calls those of the named servers that are running. A server that restarts loses any fault injected into its
 * process.
 */
export function onRunning<Result>(
  stage: Stage,
  names: Names,
  call: (server: ChaosServer) => Promise<Result>,
): Promise<Result[]> {
  return Promise.all(
    names
      .map((name) => stage.server(name))
      .filter(({ isRunning }) => isRunning)
      .map(call),
  )
}

function gone(
  stage: Stage,
  title: string,
  servers: Names,
  end: (server: ChaosServer) => Promise<void>,
): FaultRecipe {
  const begin = async () => {
    const startMs = stage.now()
    await onRunning(stage, servers, end)
    return async () => {
      const goneMs = stage.now() - startMs
      // The servers start together, as they would after a power cut.
      await Promise.all(servers.map((name) => stage.server(name).resume()))
      return seen(goneMs, 'ms without these processes')
    }
  }
  return { title, servers, down: servers, begin }
}
