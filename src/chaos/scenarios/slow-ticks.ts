import type { Scenario } from '../script.js'

export const slowTicks: Scenario = {
  name: 'slow-ticks',
  title: 'most games run at five ticks a second',
  async run(chaos) {
    await chaos.play(0.2)
    const [most] = chaos.halves()
    await chaos.slowTicks(most).for(0.5)
    await chaos.play(0.3)
  },
}
