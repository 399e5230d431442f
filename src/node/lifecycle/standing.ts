/** What a server must have heard from its mesh before it loads saves, or undoes the moves of its earlier runs. */

import { AbortedError, LinkRefusedError, NoQuorumError, NotRunningError } from '../../base/model/errors.js'
import { Deadline } from '../../base/util/deadline.js'
import { UNMET_MESH } from '../../saves/save-parts.js'
import type { NodeCore } from '../node-core.js'
import { REJOINING_REMEDY } from './restored-directory.js'

const FIRST_LINK_MS = 10_000

/** Until its first link, the others take a new server for the former one of its name, and never have its unsaved moves undone. */
export async function awaitFirstLink(core: NodeCore, signal: AbortSignal): Promise<void> {
  if (signal.aborted) throw new AbortedError('the load was aborted')
  const expired = () => new NotRunningError(UNMET_MESH)
  const deadline = new Deadline({ timeoutMs: FIRST_LINK_MS, signal, environment: core.environment, expired })
  try {
    await deadline.wait(core.readiness.wait())
  } catch (error) {
    if (!(error instanceof LinkRefusedError && error.reason === 'name-in-use')) throw error
    // A server without a disk is refused after each crash until its name is free again, and has met its mesh all the same.
    core.readiness.requireAccepted()
    if (core.config.dataDir !== undefined) throw error
  } finally {
    deadline.dispose()
  }
}

/** See `SaveParts.noStrongKeys`. */
export function noStrongKeys(
  { links, standingReport }: NodeCore,
  isRejoining: boolean,
): NoQuorumError | undefined {
  if (isRejoining)
    return new NoQuorumError(
      `this server was restored without its mesh, and admits nobody until it finds that mesh. ${REJOINING_REMEDY}`,
    )
  if (!standingReport.holdsLogins && links.lineage?.inherited === undefined) return undefined
  const server = standingReport.holdsLogins ? 'an occasional server' : 'a server of a restored mesh'
  return new NoQuorumError(
    `${server} admits nobody until it has reached a majority of the voters. Start them, or repair the network`,
  )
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
