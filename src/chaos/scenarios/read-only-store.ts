import type { Scenario } from '../script.js'

export const readOnlyStore: Scenario = {
  name: 'read-only-store',
  title: 'the store of saves fails over, and its old connections stay read-only',
  callbackTimeoutMs: 3_000,
  async run(chaos) {
    await chaos.play(0.3)
    await chaos.makeStoreReadOnly().for(0.4, { atLeastMs: 7_000 })
    await chaos.play(0.3)
  },
}
