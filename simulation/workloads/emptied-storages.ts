import { inspect } from '../../src/node/inspect.js'
import type { Run } from '../run/run.js'
import { ask, type Kind, wishOf } from './withdrawals.js'

const ROUNDS = 3
/** A server removes its empty cells only if they are at least as many as its others. */
const KINDS = 12
/** Time for a storage to be packed before it is emptied. */
const FULL_MS = { least: 500, most: 2_000 } as const

/**
 * Beside any workload, a server fills a storage and later empties it, so that all its cells are collected. Another storage stays
 * untouched and keeps the lower pack alive. The upper pack then needs an empty block, which hides the former cells.
 */
export function emptyStorages(run: Run): void {
  const random = run.cluster.kernel.random.fork('emptied-storages')
  run.probes.on('storagesPacked', ({ partition }, server) => {
    const { node } = run.cluster.servers[server]!
    const top = node && inspect(node).partitions.get(partition)?.sleepers.cells.stack?.packs.at(-1)
    const { count = 0, starts = [], writers = [] } = top?.index.blocks ?? {}
    for (let slot = 0; slot < count; slot++)
      if (writers[slot] === 0 && starts[slot + 1]! > starts[slot]!)
        run.coverage.count('dormancy', 'storage emptied in an upper pack')
  })
  for (let round = 0; round < ROUNDS; round++) {
    const server = random.pick(run.members)
    const move = (atMs: number, kind: Kind, storage: string, kinds: number) => {
      const place = { storage, world: undefined }
      const common = { server, kind, place, target: place, amount: 1n, operationId: undefined }
      for (let number = 0; number < kinds; number++) {
        const by = `${kind}-${storage}-${number}`
        const wish = wishOf(run, { ...common, item: `sim:passing_${number}`, by, draw: random.fork(by) })
        run.cluster.after(atMs, () => ask(run, wish))
      }
    }
    const atMs = (random.uniform() * run.options.safetyMs) / 2
    move(atMs, 'deposit', `still-${round}`, 1)
    move(atMs, 'deposit', `emptied-${round}`, KINDS)
    move(atMs + random.integer(FULL_MS.least, FULL_MS.most), 'try', `emptied-${round}`, KINDS)
  }
}
