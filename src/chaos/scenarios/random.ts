import type { Chaos, Fault, Scenario } from '../script.js'

const FAULTS = 6
const HOUR_MS = 3_600_000

export const random: Scenario = {
  name: 'random',
  title: 'anything may happen, drawn by the seed',
  async run(chaos) {
    for (let fault = 0; fault < FAULTS; fault++) {
      await chaos.play(0.05)
      const draw = chaos.pick(DRAWS)
      await draw(chaos).for(0.1)
    }
    await chaos.play(0.1)
  },
}

const anyServer = (chaos: Chaos) => chaos.pick(chaos.servers)
const others = (chaos: Chaos, one: string) => chaos.servers.filter((server) => server !== one)

const DRAWS: readonly ((chaos: Chaos) => Fault)[] = [
  (chaos) => chaos.split(...chaos.halves()),
  (chaos) => chaos.cutOneWay(...chaos.halves()),
  (chaos) => chaos.slow(chaos.servers),
  (chaos) => chaos.reset(chaos.servers),
  (chaos) => chaos.reorder(chaos.servers),
  (chaos) => chaos.slowTicks([anyServer(chaos)]),
  (chaos) => chaos.slowDisks([anyServer(chaos)]),
  (chaos) => chaos.fillDisks([anyServer(chaos)]),
  (chaos) => chaos.tearWrite(anyServer(chaos)),
  (chaos) => chaos.kill([anyServer(chaos)]),
  (chaos) => chaos.freeze([anyServer(chaos)]),
  (chaos) => chaos.setClock(anyServer(chaos), chaos.pick([-HOUR_MS, HOUR_MS])),
  (chaos) => {
    const alone = anyServer(chaos)
    return chaos.split([alone], others(chaos, alone))
  },
]
