import type { Scenario } from '../script.js'

export const bridge: Scenario = {
  name: 'bridge',
  title: 'two halves reach each other only by way of one server',
  needs: 'links',
  async run(chaos) {
    await chaos.play(0.2)
    const [[_bridge, ...some], others] = chaos.halves()
    await chaos.split(some, others).for(0.5)
    await chaos.play(0.3)
  },
}
