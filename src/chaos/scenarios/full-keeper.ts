import type { Scenario } from '../script.js'

export const fullKeeper: Scenario = {
  name: 'full-keeper',
  title: 'the disk of a keeper is full, and players go on filling their vaults',
  async run(chaos) {
    await chaos.play(0.2)
    const free = await chaos.fillDisks([chaos.pick(chaos.keepers)]).begin()
    // The others need a moment to notice, and rights have to be idle for a while before they go to a keeper.
    await chaos.play(0.2, { atLeastMs: 3_000 })
    const takeBack = await chaos.putAway()
    await chaos.play(0.4, { atLeastMs: 7_000 })
    await takeBack()
    await free()
    await chaos.play(0.2)
  },
}
