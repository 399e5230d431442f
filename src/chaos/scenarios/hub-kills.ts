import type { Scenario } from '../script.js'

export const hubKills: Scenario = {
  name: 'hub-kills',
  title: 'the mesh has tiers, and one hub after the other is killed or frozen',
  needs: 'links',
  hasTiers: true,
  async run(chaos) {
    await chaos.play(0.15)
    await chaos.kill([chaos.pick(await chaos.hubs())]).for(0.3)
    await chaos.play(0.1)
    await chaos.freeze([chaos.pick(await chaos.hubs())]).for(0.3)
    await chaos.play(0.15)
  },
}
