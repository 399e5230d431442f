import type { Scenario } from '../script.js'

export const slowStore: Scenario = {
  name: 'slow-store',
  title: 'saves take long, and a server is killed and back before its last ones arrive',
  callbackTimeoutMs: 3_000,
  async run(chaos) {
    await chaos.play(0.3)
    const mend = await chaos.slowStore().begin()
    await chaos.play(0.01, { atLeastMs: 1_500 })
    await chaos.kill([chaos.pick(chaos.servers)]).for(0)
    await chaos.play(0.4, { atLeastMs: 7_000 })
    await mend()
    await chaos.play(0.29)
  },
}
