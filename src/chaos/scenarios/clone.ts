import type { Scenario } from '../script.js'

export const clone: Scenario = {
  name: 'clone',
  title: 'a server and a copy of it meet different halves',
  needs: 'links',
  async run(chaos) {
    await chaos.play(0.2)
    const [some, others] = chaos.halves()
    await chaos.clone(chaos.pick(some), others).for(0.5)
    await chaos.play(0.3)
  },
}
