import type { OpenOffline } from '../../saves/offline/offline-reconciler.js'
import type { NodeCore } from '../node-core.js'

/** Lets the node open the game's saves while their players are offline. */
export function lendSaves(core: NodeCore, open: OpenOffline | undefined): void {
  core.saves.reconciler.open = open
  core.saves.insertionRelease.isLogConfirmed = () => isLogConfirmed(core)
}

/** A retired or restored server has an undo log that the mesh no longer goes by, and only its peers can tell it so. */
export async function isLogConfirmed(core: NodeCore): Promise<boolean> {
  const { durableState, groups, readiness, registry } = core
  if (!readiness.reached || durableState.committer.numberingHeld) return false
  // Without a majority, the peer that has answered may not have heard of a retirement.
  const hasMajority = () =>
    registry.parts.store.barrier().then(
      () => true,
      () => false,
    )
  return (!groups.hasHeardOfGroup || (await hasMajority())) && core.isWritable
}
