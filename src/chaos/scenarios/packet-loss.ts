import type { Scenario } from '../script.js'

export const packetLoss: Scenario = {
  name: 'packet-loss',
  title: 'the kernel drops one packet in twenty',
  needs: 'namespace',
  async run(chaos) {
    await chaos.play(0.2)
    await chaos.dropPackets(0.05).for(0.5)
    await chaos.play(0.3)
  },
}
