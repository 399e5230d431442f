import type { MeshNode } from '../../src/node/mesh-node.js'
import type { GoneServers } from '../../src/state/model/gone-servers.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { comeAbout } from './come-about.js'

/** A healed mesh has told a returned server which of its writes it got within this time. */
export const LISTED_WITHIN_MS = 20_000

const acknowledged = new WeakMap<Run, { readonly server: Server<MeshNode>; readonly item: string }[]>()

/** Makes a deposit on a server that was retired and cannot know it yet. Only a member that has not heard of it takes that write. */
export function writeLate(run: Run, server: Server<MeshNode>, gone: GoneServers): void {
  const item = `sim:late_at_${run.nowUs}`
  run.cluster.within(server, (node) => {
    const { journal, replica } = node.status()
    // Retiring a name again changes nothing if the mesh has not met the server that has begun anew under it.
    if (journal !== 'ok' || !gone.has(replica)) return
    const remember = () => acknowledged.set(run, [...(acknowledged.get(run) ?? []), { server, item }])
    try {
      node
        .storage('late')
        .deposit(item, 1)
        .durable.then(remember, () => undefined)
    } catch {
      // A refused write was never acknowledged, and need not be listed.
    }
  })
}

/** Every such deposit that was acknowledged ends up in the mesh, or else in one of the server's `unsent` files (F8). */
export function requireLateWritesListed(run: Run): void {
  const isListed = (server: Server<MeshNode>, item: string) =>
    [...server.machine.disk.image()].some(
      ([path, bytes]) => path.includes('/unsent-') && Buffer.from(bytes).includes(`"${item}"`),
    )
  const isInMesh = (item: string) =>
    run.members.every(({ node }) => node?.storage('late').visible(item) === 1n)
  comeAbout(run, 'F8', 'an acknowledged write has vanished', LISTED_WITHIN_MS, () => {
    for (const { server, item } of acknowledged.get(run) ?? []) {
      run.checked('F8')
      if (!isListed(server, item) && !isInMesh(item)) return `${server.name} does not list ${item}`
    }
    return undefined
  })
}
