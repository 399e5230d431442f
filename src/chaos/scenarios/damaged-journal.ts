import type { Scenario } from '../script.js'

export const damagedJournal: Scenario = {
  name: 'damaged-journal',
  title: 'a write is torn, and later a stored byte is flipped',
  async run(chaos) {
    await chaos.play(0.2)
    const [some, others] = chaos.halves()
    await chaos.tearWrite(chaos.pick(some)).for(0.1)
    await chaos.play(0.3)
    await chaos.flipByte(chaos.pick(others)).for(0.1)
    await chaos.play(0.3)
  },
}
