import { alertOf } from '../alert.js'
import { coreOf } from '../internals.js'
import type { MeshNode } from '../mesh-node.js'
import type { NodeCore } from '../node-core.js'

/** What a game's registry needs to mirror the strong keys. */
export interface RegistryAccess extends Pick<NodeCore, 'config' | 'environment' | 'freshness'> {
  readonly parts: NodeCore['registry']['parts']
  readonly past: NodeCore['storePast']
  readonly alert: ReturnType<typeof alertOf>
}

export function registryAccess(node: MeshNode): RegistryAccess {
  const { config, environment, freshness, registry, storePast } = coreOf(node)
  const alert = alertOf(config.logger, environment)
  return { alert, config, environment, freshness, parts: registry.parts, past: storePast }
}
