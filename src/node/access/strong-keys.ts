import type { Logger } from '../../base/model/logger.js'
import { coreOf } from '../internals.js'
import type { MeshNode } from '../mesh-node.js'
import type { NodeCore } from '../node-core.js'

/** The strong keys, for the counters that live in them. */
export interface StrongKeysAccess extends Pick<NodeCore, 'environment'> {
  readonly store: NodeCore['registry']['parts']['store']
  readonly logger: Logger
}

export function strongKeysAccess(node: MeshNode): StrongKeysAccess {
  const { config, environment, registry } = coreOf(node)
  return { store: registry.parts.store, environment, logger: config.logger }
}
