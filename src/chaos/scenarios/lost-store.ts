import type { Scenario } from '../script.js'

export const lostStore: Scenario = {
  name: 'lost-store',
  title: 'the store of saves is away, and players log out meanwhile',
  callbackTimeoutMs: 3_000,
  async run(chaos) {
    await chaos.play(0.3)
    await chaos.killStore().for(0.4, { atLeastMs: 9_000 })
    await chaos.play(0.3)
  },
}
