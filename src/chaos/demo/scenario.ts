import { list } from '../harness/faults/words.js'
import type { Stage } from '../harness/stage.js'
import type { Chaos, Fault } from '../script.js'
import type { DemoMethods } from './server-process.js'
import { UPDATE } from './update.js'

/**
 * Twice the time that a transfer needs for a stack when it has the rights. Getting the rights to the last few items can
 * take a minute, so the verdict does not depend on transfers finishing.
 */
const TRANSFERS_TIMEOUT_MS = 5_000
/** Several times what a take-over needs. */
const RETURN_TIMEOUT_MS = 10_000

/** The faults that the demo has injected. */
export interface DemoCounts {
  readonly kills: number
  readonly cuts: number
  readonly backendKills: number
  /** How many of the kills hit the Raft leader. */
  readonly leaderKills: number
}

/** The demo's chaos script. It also uses the stage, to narrate its steps and to reach the game on each server. */
export async function playDemo(
  chaos: Chaos,
  stage: Stage,
  onRestart: (server: string) => Promise<unknown>,
): Promise<DemoCounts> {
  const { progress, backend, options } = stage
  const game = (name: string) => stage.server(name).calling<DemoMethods>()
  const disturb = async (fault: Fault, title: string, afterwards: string) => {
    await progress.step(`${title}; everybody plays on`, async () => {
      const end = await fault.begin()
      await chaos.play(0.2)
      await end()
    })
    await progress.step(afterwards, () => chaos.play(0.1))
  }

  await progress.step(
    'players log in, fill their vaults, shop, hand items to friends and change servers',
    () => chaos.play(0.15),
  )
  if (!backend) {
    const [left, right] = chaos.servers.toSpliced(options.seed % chaos.servers.length, 1)
    await disturb(chaos.split([left!], [right!]), `${left} and ${right} lose their link`, 'the link is back')
  } else if (backend.hasServer) {
    const server = `the server of ${options.backend}`
    await disturb(chaos.killBackend(), `${server} is killed with SIGKILL`, `${server} is started again`)
  }

  const players = stage.requirePlayers()
  // The seed decides at which moment of its tick the server dies.
  await stage.play(chaos.pick([0.01, 0.02, 0.03, 0.04, 0.05]))
  const victim = backend ? chaos.pick(chaos.servers) : await chaos.leader()
  await stage.until(`a player on ${victim}`, async () => players.playersOn(victim).length > 0)
  const stranded = players.playersOn(victim)
  const release = players.hold(stranded)
  const restart = await progress.step(
    `${victim} crashes (kill -9) and throws out ${list(stranded.map(capitalised))}`,
    () => chaos.kill([victim]).begin().finally(release),
  )
  // A backend does not tell a dead server from a silent one, so its players wait for it.
  await progress.step(
    backend
      ? `the others play on, and they wait for ${victim}`
      : 'they log in elsewhere, with their inventories',
    async () => {
      await chaos.play(0.2)
      if (backend) return
      await chaos.leader()
      await stage.becomes(RETURN_TIMEOUT_MS, async () => players.playersOn(victim).length === 0)
    },
  )
  await progress.step(
    `an update of the game renames ${UPDATE.from}; ${victim} does not know yet`,
    async () => {
      await stage.until('the rename', () => game(stage.awake[0]!.id).call('rename', UPDATE))
      await chaos.play(0.05)
    },
  )
  await progress.step(
    `${victim} is back, and takes back the moves that its players had not saved`,
    async () => {
      await restart()
      await onRestart(victim)
      await chaos.play(0.25)
    },
  )

  await progress.step(
    'the builders rest; the players go on until the transfers have moved all items that they can',
    async () => {
      await stage.all(({ id }) => game(id).call('restBuilders', undefined))
      await stage.becomes(TRANSFERS_TIMEOUT_MS, async () => {
        const busy = await stage.all(({ id }) => game(id).call('busyTransfers', undefined))
        return busy.every((transfers) => transfers === 0)
      })
    },
  )
  const onLinks = backend ? 0 : 1
  return { kills: 1, cuts: onLinks, backendKills: backend?.hasServer ? 1 : 0, leaderKills: onLinks }
}

function capitalised(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1)
}
