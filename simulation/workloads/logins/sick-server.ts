import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Server } from '../../cluster/server.js'
import { LOW_SPACE } from '../../faults/injector.js'
import type { Run } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import { IDENTITY } from './database.js'
import { Guest } from './guest.js'

/** A server notices either illness within this time, and does not step aside for it yet. */
const NOTICED_MS = 2_500
const CURED_AFTER_MS = 200

/** A claim has to wait for the journal before it learns anything of the save, so a server whose disk is sick reads first (U21). */
export function logInOnSickDisk(run: Run, server: Server<MeshNode>, illness: 'hung' | 'low'): Promise<void> {
  const { disk } = server.machine
  const play = async (node: MeshNode) => {
    // The server stays aside for a while after a disk that was full by a fault.
    while (coreOf(node).disk.isAside) await pauseOf(node, CURED_AFTER_MS)
    const patient = new Guest('patient', IDENTITY)
    await patient.visit(node)
    await patient.visit(node)
    const { claims } = patient

    if (illness === 'hung') disk.stall()
    else disk.space = LOW_SPACE
    // A hung disk shows only while a write is waiting for it.
    const waiting = new Guest('bystander', IDENTITY).visit(node)
    await pauseOf(node, NOTICED_MS)
    run.cluster.after(CURED_AFTER_MS, () => disk.cure())
    await Promise.all([patient.visit(node), waiting])
    run.checked('U21')
    if (patient.claims > claims)
      run.fail('U21', `a login claims its save although the disk is ${illness}`, server.number)
    if (claims > 0) run.coverage.count('claims', 'withheld on a sick disk')
  }
  return new Promise((resolve) => run.cluster.within(server, (node) => resolve(play(node))))
}
