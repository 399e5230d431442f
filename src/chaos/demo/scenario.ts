import type { Stage } from '../harness/stage.js'
import type { Chaos, Fault } from '../script.js'
import type { DemoMethods } from './server-process.js'
import { UPDATE } from './update.js'

/**
 * Twice the time that a transfer needs for a stack when it has the rights. Getting the rights to the last few items can
 * take a minute, so the verdict does not depend on transfers finishing.
 */
const TRANSFERS_TIMEOUT_MS = 5_000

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

  await progress.step('players mine, hunt, deposit and withdraw on every server', () => chaos.play(0.15))
  if (!backend) {
    const [left, right] = chaos.servers.toSpliced(options.seed % chaos.servers.length, 1)
    await disturb(
      chaos.split([left!], [right!]),
      `the link between ${left} and ${right} is cut`,
      'the link is healed',
    )
  } else if (backend.hasServer) {
    const server = `the server of ${options.backend}`
    await disturb(chaos.killBackend(), `${server} is killed with SIGKILL`, `${server} is started again`)
  }

  const target = backend ? 'a game server' : 'the leader of the Raft group'
  const { victim, restart } = await progress.step(
    `${target} is killed with SIGKILL; the others play on`,
    async () => {
      // The seed decides at which moment of its tick the server dies.
      await chaos.play(chaos.pick([0.01, 0.02, 0.03, 0.04, 0.05]))
      const victim = backend ? chaos.pick(chaos.servers) : await chaos.leader()
      const restart = await chaos.kill([victim]).begin()
      await chaos.play(0.2)
      if (!backend) await chaos.leader()
      return { victim, restart }
    },
  )
  await progress.step(
    `an update of the game renames ${UPDATE.from}; the killed server does not know yet`,
    async () => {
      await stage.until('the rename', () => game(stage.awake[0]!.id).call('rename', UPDATE))
      await chaos.play(0.05)
    },
  )
  await progress.step(`${victim} is started again from its data directory and plays at once`, async () => {
    await restart()
    await onRestart(victim)
    await chaos.play(0.25)
  })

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
