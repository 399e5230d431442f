import type { Scenario } from '../script.js'

export const frozenLeader: Scenario = {
  name: 'frozen-leader',
  title: 'the leader freezes, wakes up, and does not know that another one leads',
  needs: 'links',
  async run(chaos) {
    await chaos.play(0.1)
    await chaos.freeze([await chaos.leader()]).for(0.35)
    await chaos.play(0.1)
    await chaos.freeze([await chaos.leader()]).for(0.35)
    await chaos.play(0.1)
  },
}
