import type { Scenario } from 'silo-mesh/chaos'

export default {
  name: 'my-split',
  title: 'one server is cut off, and another one is killed meanwhile',
  async run(chaos) {
    await chaos.play(0.2)
    const heal = await chaos.split(['s1'], ['s2', 's3']).begin()
    await chaos.kill(['s3']).for(0.3)
    await heal()
    await chaos.play(0.5)
  },
} satisfies Scenario
