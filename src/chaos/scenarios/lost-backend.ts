import type { Scenario } from '../script.js'

export const lostBackend: Scenario = {
  name: 'lost-backend',
  title: 'the backend is frozen, and later killed',
  needs: 'backend',
  async run(chaos) {
    await chaos.play(0.2)
    await chaos.freezeBackend().for(0.2)
    await chaos.play(0.2)
    await chaos.killBackend().for(0.2)
    await chaos.play(0.2)
  },
}
