import type { LoadedChunk } from '../../../src/server/game-server.js'
import { DEPOT, type DealerState, EXCHANGE, GOODS } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { inTurn } from '../come-about.js'
import { uuidOf } from '../containers.js'

const MACHINES = [
  { name: 'hopper', storage: DEPOT, direction: 'input', rate: 200 },
  { name: 'dispenser', storage: EXCHANGE, direction: 'output', rate: 10 },
] as const
const CONVEYOR = { id: uuidOf(1_000), from: uuidOf(0), to: uuidOf(1), items: GOODS, rate: 100 } as const

const placeOf = (world: string, machine: number) => ({ world, position: { x: machine, y: 64, z: 0 } })

/** Creates the transfers of a hopper and a dispenser for each chunk, which has a world to itself. */
export function buildMachines(run: Run, chunks: readonly string[]): void {
  for (const [machine, { direction, rate, storage }] of MACHINES.entries()) {
    const anchor = uuidOf(machine)
    const transfers = chunks.map((chunk, index) => ({
      id: uuidOf((index + 1) * MACHINES.length + machine),
      ...placeOf(chunk, machine),
      anchor,
      direction,
      rate,
    }))
    inTurn(run, [
      (node) => node.anchors.create({ id: anchor, storage, ...placeOf('spawn', machine) }),
      (node) => Promise.all(transfers.map((transfer) => node.containerTransfers.create(transfer))),
    ])
  }
}

/** Connects the anchors of `buildMachines`, so that goods also move from the depot to the exchange. */
export function buildConveyor(run: Run): void {
  inTurn(run, [(node) => node.transfers.create(CONVEYOR)])
}

export async function attachMachines(id: string, chunk: LoadedChunk<DealerState>): Promise<void> {
  await Promise.all(MACHINES.map(({ name }, machine) => chunk.attach(name, placeOf(id, machine))))
}
