import type { Environment } from '../../src/base/ports/environment.js'
import { MeshNode } from '../../src/node/mesh-node.js'
import type { DiskImage } from '../../src/virtual/disk/store.js'
import { EventKind } from '../../src/virtual/kernel/event.js'
import { Machine } from '../../src/virtual/machine.js'
import { NetworkConditions } from '../../src/virtual/network/conditions.js'
import { VirtualNetwork } from '../../src/virtual/network/network.js'
import type { Server } from '../cluster/server.js'
import { nodeOptions } from './node-options.js'
import { type Run, textOf } from './run.js'
import { tuningOf } from './tuning.js'

/** Starts a node from a backup of a server, and reads it. */
export function onRestoredCopy<Result>(
  run: Run,
  server: Server<MeshNode>,
  image: DiskImage,
  read: (node: MeshNode) => Result,
): Promise<Result> {
  const { generation, number } = server
  return onSpareMachine(run, server, image, (environment) =>
    MeshNode.start({ ...nodeOptions(run, number, generation), environment }).then(read),
  )
}

/** Runs a task on a machine that has a backup of a server on its disk, and a network of its own that no checker watches. */
export function onSpareMachine<Result>(
  run: Run,
  { name, number }: Server<MeshNode>,
  image: DiskImage,
  task: (environment: Environment) => Promise<Result>,
): Promise<Result> {
  const { kernel } = run.cluster
  const { options } = run
  const conditions = new NetworkConditions(options.network, kernel.random.fork('restored copy'))
  const hardware = { server: number, disk: options.disk, clockRate: 1, wallOffsetMs: 0 }
  const machine = new Machine(kernel, new VirtualNetwork(kernel, conditions), hardware)
  machine.disk.restore(image)
  const { environment, process } = machine.start()
  return new Promise((resolve) => {
    process.schedule(0, EventKind.harness, () => {
      task({ ...environment, tuning: tuningOf(options) })
        .then(resolve, (error) =>
          run.fail('N2', `a backup of ${name} cannot be used: ${textOf(error)}`, number),
        )
        .finally(() => machine.kill())
    })
  })
}
