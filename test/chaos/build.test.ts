import { cpSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { loadBuild } from '../../src/chaos/servers/build.js'
import { temporaryDirectory } from '../cli/harness.js'
import { ROOT } from '../project.js'

for (const code of ['dist/bundle', 'dist/src'])
  t.test(`the node in another package's ${code} gets a disk whose errors it knows`, async (t) => {
    const directory = await temporaryDirectory(t)
    const filter = (path: string) => !/\.(map|ts)$/.test(path)
    for (const part of [code, 'package.json'])
      cpSync(join(ROOT, part), join(directory, part), { recursive: true, filter })
    symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'), 'junction')
    const [own, other] = [await loadBuild(undefined), await loadBuild(directory)]
    t.not(other.MeshNode, own.MeshNode)
    await using node = await other.MeshNode.start({
      clusterId: 'test',
      serverId: 'a',
      secret: new Uint8Array(32),
      dataDir: join(directory, 'data'),
      environment: other.createRealEnvironment(),
    })
    await t.resolves(node.storage('vault').deposit('minecraft:dirt', 1).durable)
    t.ok(new other.DiskFullError('full') instanceof other.SiloMeshError)
  })
