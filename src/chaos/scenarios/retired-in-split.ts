import type { Scenario } from '../script.js'

export const retiredInSplit: Scenario = {
  name: 'retired-in-split',
  title: 'a server of the minority is lost, and the majority retires it',
  async run(chaos) {
    await chaos.play(0.2)
    const lost = chaos.pick(chaos.servers)
    const others = chaos.servers.filter((server) => server !== lost)
    const majority = others.splice(0, Math.floor(chaos.servers.length / 2) + 1)
    const heal = await chaos.split(majority, [lost, ...others]).begin()
    await chaos.play(0.2)
    const replace = await chaos.retire(lost).begin()
    await chaos.play(0.1)
    await heal()
    await chaos.play(0.2)
    await replace()
    await chaos.play(0.3)
  },
}
