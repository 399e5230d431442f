import type { Game } from './game.js'

export const OLD_VAULTS = 20_000
/** With so many kinds, the vaults have the 250,000 cells below which a server keeps everything awake. */
export const OLD_KINDS = Array.from({ length: 15 }, (_, index) => `game:old_${index}`)
const VAULTS_PER_TICK = 500
/** The first pack may begin as soon as five sixths of the vaults are idle, and the rest is then too small for a second one. */
const MIN_DORMANT_SHARE = 0.8
const MAX_WAIT_S = 1_800

export const oldVault = (index: number) => `vault:old${index}`

/** Fills each vault at one server, the servers in turn, and waits until the vaults have fallen asleep by themselves. */
export async function fillOldVaults(game: Game): Promise<void> {
  const { mesh, up } = game.servers
  const names = [...up.keys()]
  for (let index = 0; index < OLD_VAULTS; index++) {
    for (const kind of OLD_KINDS) game.stock(names[index % names.length]!, oldVault(index), kind, 64)
    if (index % VAULTS_PER_TICK === 0) await mesh.pass(250)
  }
  for (let seconds = 0; dormantShare(game) < MIN_DORMANT_SHARE; seconds += 10) {
    if (seconds >= MAX_WAIT_S) throw new Error(`the old vaults are still awake after ${seconds} s`)
    await mesh.pass(10_000)
  }
}

/** The share of dormant cells on the server that has the fewest. */
export function dormantShare({ servers }: Game): number {
  const partitions = [...servers.up.values()].flatMap((node) => node.status().partitions)
  return Math.min(...partitions.map(({ cells, dormantCells }) => dormantCells / cells))
}
