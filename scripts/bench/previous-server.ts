import { randomBytes } from 'node:crypto'
import type { MeshNode } from '../../src/index.js'
import { serveParent } from './child.js'
import { deposits } from './local.js'
import { MeshContender } from './mesh-contender.js'
import { withdrawals } from './withdraw.js'

const WORKLOADS = { deposits, withdrawals }

export interface PreviousServerOptions {
  /** URL of the `dist/` folder whose node runs. */
  readonly build: string
  readonly workload: keyof typeof WORKLOADS
  readonly dataDir: string
}

let node: MeshNode | undefined
let contender: MeshContender

const handlers = {
  async start({ build, dataDir, workload }: PreviousServerOptions): Promise<void> {
    const built: { MeshNode: typeof MeshNode } = await import(new URL('src/index.js', build).href)
    node = await built.MeshNode.start({
      clusterId: 'bench',
      serverId: 'alone',
      secret: randomBytes(32),
      dataDir,
    })
    contender = new MeshContender(build, WORKLOADS[workload], node)
    await contender.prepare()
  },
  async rate(spanMs: number): Promise<number> {
    const { elapsedMs, operations } = await contender.work(spanMs)
    return (operations * 1000) / elapsedMs
  },
  verify: () => contender.verify(),
}
export type PreviousServerChild = typeof handlers

serveParent(handlers, async () => node?.stop())
