import type { Scenario } from '../script.js'

const ROUNDS = 2

export const disposableServers: Scenario = {
  name: 'disposable-servers',
  title: 'every server is replaced twice by a new one, which has to load many vaults',
  needs: 'links',
  // Only such a server admits players during its first load, when it could call a full vault empty.
  assemblesByHand: true,
  oldVaults: 20_000,
  copiesPacks: true,
  async run(chaos) {
    await chaos.play(0.1)
    for (let round = 0; round < ROUNDS; round++) {
      // A shorter step would give the new server too few operations for a verdict.
      for (const server of chaos.servers) await chaos.replace(server).for(0.1)
      await chaos.play(0.1, { atLeastMs: 3_000 })
    }
  },
}
