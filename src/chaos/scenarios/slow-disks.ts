import type { Scenario } from '../script.js'

export const slowDisks: Scenario = {
  name: 'slow-disks',
  title: 'most disks are slow, and then one is full',
  async run(chaos) {
    await chaos.play(0.2)
    const [most] = chaos.halves()
    await chaos.slowDisks(most).for(0.4)
    await chaos.fillDisks([chaos.pick(chaos.servers)]).for(0.2)
    await chaos.play(0.2)
  },
}
