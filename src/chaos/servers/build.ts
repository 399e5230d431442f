import type * as Errors from '../../base/model/errors.js'
import type * as Node from '../../node/mesh-node.js'
import { loadModule } from '../../platform/load-module.js'
import type * as Platform from '../../platform/real-environment.js'

/** What a server takes from the package that it runs. A node knows errors by their class, so all come from one package. */
export type Build = Pick<typeof Errors, 'DiskFullError' | 'SiloMeshError'> &
  Pick<typeof Node, 'MeshNode'> &
  Pick<typeof Platform, 'createRealEnvironment'>

/** `directory`: of another built package. Without one, this package. */
export async function loadBuild(directory: string | undefined): Promise<Build> {
  const modules = directory
    ? ['index.js', 'platform/real-environment.js'].map((file) => loadModule(`${directory}/dist/src/${file}`))
    : [
        import('../../base/model/errors.js'),
        import('../../node/mesh-node.js'),
        import('../../platform/real-environment.js'),
      ]
  return Object.assign({}, ...(await Promise.all(modules)))
}
