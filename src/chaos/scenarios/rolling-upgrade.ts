import type { Scenario } from '../script.js'

export const rollingUpgrade: Scenario = {
  name: 'rolling-upgrade',
  title: 'one server after the other gets the next protocol version, and then goes back',
  startsPrevious: true,
  async run(chaos) {
    const share = 0.3 / chaos.servers.length
    await chaos.play(0.1)
    for (const server of chaos.servers) await chaos.upgrade(server).for(share)
    await chaos.play(0.2)
    for (const server of chaos.servers) await chaos.downgrade(server).for(share)
    await chaos.play(0.1)
  },
}
