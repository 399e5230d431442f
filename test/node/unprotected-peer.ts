/** A server of 0.10.0 may run without some protections. These make a node of this version behave like one, until it restarts. */

import type { MeshNode } from '../../src/index.js'
import type { Rationing } from '../../src/items/withdrawals/core/rationing/rationing.js'
import type { Settlement } from '../../src/items/withdrawals/core/settlement.js'
import type { OverlayOptions } from '../../src/mesh/overlay/overlay.js'
import { coreOf } from '../../src/node/internals.js'

/** Its machines take what they can get, and it takes a standing claim for a request like any other. */
export function withoutRationing(node: MeshNode): void {
  const core = coreOf(node)
  const driver = core.settlements.of(core.durableState.partitions.shared)
  Object.assign((driver.escrow as Settlement).rationing, {
    allow: (_entry, _want, held) => held,
    claimed: () => false,
  } satisfies Partial<Rationing>)
}

/** It ranks keepers as hubs by their seniority alone. */
export function withoutSparingKeepers(node: MeshNode): void {
  const overlay = coreOf(node).overlay as unknown as { options: OverlayOptions }
  const { directory } = overlay.options
  const members = () =>
    new Map([...directory.members()].map(([server, record]) => [server, { ...record, keeper: undefined }]))
  overlay.options = { ...overlay.options, directory: Object.assign(Object.create(directory), { members }) }
}

/** Anybody can take the unsaved insertions of its sessions, so that an undo may have to become a correction. */
export function withoutWithholding(node: MeshNode): void {
  Object.assign(coreOf(node).durableState.checkpoints, { unsavedFrom: () => Number.POSITIVE_INFINITY })
}
