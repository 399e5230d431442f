import type { Scenario } from '../script.js'

export const stalledGame: Scenario = {
  name: 'stalled-game',
  title: 'players hand items to their friends, the game stalls, and they change servers',
  async run(chaos) {
    await chaos.play(0.2)
    // At the default length of a run this is 36 s. A server may stay silent for a minute before it loses its saves.
    await chaos.stall(chaos.pick(chaos.servers)).for(0.6, { atLeastMs: 7_000 })
    await chaos.play(0.2)
  },
}
