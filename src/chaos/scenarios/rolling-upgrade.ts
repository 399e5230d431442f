import type { Scenario } from '../script.js'

export const rollingUpgrade: Scenario = {
  name: 'rolling-upgrade',
  title: 'one server after the other goes from the previous release to this one',
  needs: 'previous',
  async run(chaos) {
    const share = 0.6 / chaos.servers.length
    await chaos.play(0.1)
    for (const server of chaos.servers) await chaos.upgrade(server).for(share)
    await chaos.play(0.3)
  },
}
