import type { Scenario } from '../script.js'

export const minority: Scenario = {
  name: 'minority',
  title: 'the leader is cut off in a minority',
  needs: 'links',
  async run(chaos) {
    await chaos.play(0.2)
    const leader = await chaos.leader()
    const others = chaos.servers.filter((server) => server !== leader)
    const majority = others.splice(0, Math.floor(chaos.servers.length / 2) + 1)
    await chaos.split(majority, [leader, ...others]).for(0.5)
    await chaos.play(0.3)
  },
}
