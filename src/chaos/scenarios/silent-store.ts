import type { Scenario } from '../script.js'

export const silentStore: Scenario = {
  name: 'silent-store',
  title: 'the connections to the store of saves fall silent, and never close',
  callbackTimeoutMs: 3_000,
  async run(chaos) {
    await chaos.play(0.3)
    await chaos.silenceStore().for(0.4, { atLeastMs: 7_000 })
    await chaos.play(0.3)
  },
}
