import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** A link may take so long until its other side knows that a world was dropped here. */
const UNDER_WAY_MS = 60_000

/**
 * A cell of a world never reaches a server that does not host it (H1). The only exception is what was on its way when
 * the server dropped the world.
 */
export function worldsApart(run: Run): Checker {
  /** Process and partition → when it was dropped there. */
  const droppedUs = new Map<string, number>()
  const keyOf = (server: number, partition: string) =>
    `${server} ${run.cluster.servers[server]!.generation} ${partition}`
  run.probes.on('hostingChanged', ({ isHosted, partition }, server) => {
    if (!isHosted) droppedUs.set(keyOf(server, partition), run.nowUs)
  })
  run.probes.on('deltaMerged', () => run.checked('H1'))
  run.probes.on('deltaUnhosted', ({ partition, peer }, server) => {
    const sinceUs = run.nowUs - (droppedUs.get(keyOf(server, partition)) ?? Number.NEGATIVE_INFINITY)
    if (sinceUs <= UNDER_WAY_MS * 1_000) return
    run.fail('H1', `${peer} sends cells of ${partition} to a server that does not host it`, server)
  })
  return { invariants: ['H1'] }
}
