import type * as Errors from '../../base/model/errors.js'
import type * as Node from '../../node/mesh-node.js'
import { loadBuiltModule } from '../../platform/load-module.js'
import type * as Platform from '../../platform/real-environment.js'

/**
 * What a server imports from the package under test. A node recognises errors by class, so all of it must come from
 * one package.
 */
export type Build = Pick<typeof Errors, 'DiskFullError' | 'SiloMeshError'> &
  Pick<typeof Node, 'MeshNode'> &
  Pick<typeof Platform, 'createRealEnvironment'>

/** Loads the built package in `directory`, or this package if there is none. */
export async function loadBuild(directory: string | undefined): Promise<Build> {
  const modules = directory
    ? ['index.js', 'platform/real-environment.js'].map((file) => loadBuiltModule(directory, file))
    : [
        import('../../base/model/errors.js'),
        import('../../node/mesh-node.js'),
        import('../../platform/real-environment.js'),
      ]
  return Object.assign({}, ...(await Promise.all(modules)))
}
