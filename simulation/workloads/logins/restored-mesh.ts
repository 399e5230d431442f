import { offlineOptions } from '../../../src/backup/offline-node.js'
import { recoverMesh } from '../../../src/backup/recover-mesh.js'
import { SaveStoreForeignError, SaveUnverifiableError } from '../../../src/base/model/errors.js'
import { newStoreIdentity, restoredStoreIdentity } from '../../../src/base/model/store-identity.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { MeshNode } from '../../../src/node/mesh-node.js'
import type { Server } from '../../cluster/server.js'
import { onSpareMachine } from '../../run/restored-copy.js'
import { type Run, textOf } from '../../run/run.js'
import type { Commuter } from './commuter.js'
import { IDENTITY } from './database.js'
import { Guest } from './guest.js'

const DATA_DIR = '/data'

/**
 * Restores the whole mesh and its database from one server's disk. That mesh still knows the commuters' logouts, but refuses their saves. An
 * operator then chooses another store, so that it refuses this one too. A claim would replace the mark of a save that may not be loaded (U21).
 */
export function logInAfterRestore(
  run: Run,
  server: Server<MeshNode>,
  commuters: readonly Commuter[],
  random: SeededRandom,
): Promise<void> {
  const names = { cluster_id: 'simulated', server_id: server.name }
  const others = server
    .node!.members.list()
    .flatMap(({ self, serverId, status }) => (self || status === 'left' ? [] : serverId))
  const identity = restoredStoreIdentity(IDENTITY, random)

  async function requireRefusal(
    node: MeshNode,
    guest: Guest,
    refusal: abstract new (...all: never[]) => Error,
    what: string,
  ) {
    const { claims } = guest
    const outcome = await guest.visit(node).then(
      () => 'a session',
      (error: unknown) => error,
    )
    run.checked('U21')
    if (guest.claims > claims) run.fail('U21', `${what} is claimed`, server.number)
    if (!(outcome instanceof refusal))
      run.fail('U21', `the login with ${what} ends in ${textOf(outcome)}`, server.number)
  }

  return onSpareMachine(run, server, server.backUp(), async (environment) => {
    await environment.disk.makeDirectory(DATA_DIR)
    await recoverMesh(environment, DATA_DIR, names, others, true, {
      identities: [{ former: IDENTITY, identity }],
    })
    const node = await MeshNode.start(await offlineOptions(environment, DATA_DIR, names))
    await node.ready

    // Nothing is claimed before a login has had the store admitted.
    const newcomer = new Guest('newcomer', identity)
    await newcomer.visit(node)
    await newcomer.visit(node)
    if (newcomer.claims === 0) run.fail('U21', 'a restored mesh does not claim its own logout', server.number)

    for (const { scope, stored } of commuters) {
      const guest = new Guest(scope.player, identity, stored)
      await requireRefusal(node, guest, SaveUnverifiableError, 'a save from before the restore')
    }
    run.coverage.count('claims', 'withheld after a restore')

    await node.saves.admission.choose('player', newStoreIdentity(random), {})
    await requireRefusal(node, newcomer, SaveStoreForeignError, 'a save in a store that the mesh has left')
    run.coverage.count('claims', 'withheld from a former store')
  })
}
