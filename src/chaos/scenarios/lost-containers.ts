import type { Scenario } from '../script.js'

export const lostContainers: Scenario = {
  name: 'lost-containers',
  title: 'two disposable servers vanish and one is cut off, beside a stopped member, and nobody intervenes',
  needs: 'links',
  async run(chaos) {
    const member = await chaos.add('member')
    const first = await chaos.add('disposable')
    const second = await chaos.add('disposable')
    const third = await chaos.add('disposable')
    const takeBack = await chaos.putAway()
    await chaos.play(0.3, { atLeastMs: 3_000 })
    const resume = await chaos.stop([member]).begin()
    await Promise.all([chaos.strand(third).for(0.3), chaos.destroy([first, second]).for(0.3)])
    await chaos.probeRecovery()
    await takeBack()
    await chaos.play(0.2)
    await resume()
    await chaos.ready(member)
    // A request for a lock that the member made while it was loading may first have to time out.
    await chaos.play(0.2, { atLeastMs: 10_000 })
  },
}
