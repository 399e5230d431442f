import type { Scenario } from '../script.js'

const KILLS = 3

export const leaderKills: Scenario = {
  name: 'leader-kills',
  title: 'the leader of the Raft group is killed, again and again',
  needs: 'links',
  async run(chaos) {
    await chaos.play(0.1)
    for (let kill = 0; kill < KILLS; kill++) {
      await chaos.kill([await chaos.leader()]).for(0.2)
      await chaos.play(0.1)
    }
  },
}
