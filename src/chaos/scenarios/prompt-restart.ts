import type { Scenario } from '../script.js'

export const promptRestart: Scenario = {
  name: 'prompt-restart',
  title: 'the second keeper is stopped as soon as the first is ready again',
  async run(chaos) {
    const [first, second] = chaos.keepers
    const takeBack = await chaos.putAway()
    // The rights to the items have to be idle for a while before they go to the keepers.
    await chaos.play(0.3, { atLeastMs: 6_000 })
    await chaos.stop([first!]).for(0.2)
    await chaos.ready(first!)
    const restart = await chaos.stop([second!]).begin()
    await takeBack()
    await chaos.play(0.2)
    await restart()
    await chaos.play(0.3)
  },
}
