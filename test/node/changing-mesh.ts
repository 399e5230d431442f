import type { Test } from 'tap'
import type { Disk } from '../../src/base/ports/environment.js'
import { writeTextFile } from '../../src/base/util/text-file.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { TestNodeOptions } from '../../src/testing/test-mesh.js'
import { LoggedMesh } from '../mesh/trust/mesh.js'

export const DIRT = 'minecraft:dirt'
export const MEMBER = { role: 'member' } as const

/** A keeper that votes, and members that come and go. */
export class ChangingMesh extends LoggedMesh {
  private lives = 0

  static async found(t: Test, options: TestNodeOptions = {}, seed = 1) {
    const mesh = new ChangingMesh(t, seed)
    const keeper = await mesh.ready('keeper', { keeper: true, ...options })
    return { mesh, keeper }
  }

  async ready(serverId: string, options: TestNodeOptions = MEMBER): Promise<MeshNode> {
    const node = await this.start(serverId, options)
    await this.passUntil(node.ready)
    await this.pass(1_000)
    return node
  }

  /** A member with a new directory, which has deposited `amount`. */
  async match(serverId: string, amount: number): Promise<MeshNode> {
    const node = await this.ready(serverId, { ...MEMBER, dataDir: `/life-${++this.lives}` })
    node.storage('vault').deposit(DIRT, amount)
    await this.pass(500)
    return node
  }

  async depart(node: MeshNode): Promise<void> {
    const { notLeft } = await this.passUntil(node.stop({ depart: true }))
    if (notLeft) throw new Error(notLeft)
    await this.pass(1_000)
  }

  /** Kills a server, and retires it. */
  async lose(serverId: string, operator: MeshNode): Promise<void> {
    this.crash(serverId)
    await this.pass(10_000)
    await this.passUntil(operator.members.retire([serverId]))
    await this.pass(5_000)
  }

  /** Takes all that the node can get out of the vault. */
  async takeAll(node: MeshNode): Promise<bigint> {
    return (await this.passUntil(node.storage('vault').take(DIRT, 1_000_000))).amount
  }
}

export function keysOf(node: MeshNode, prefix: string): string[] {
  return coreOf(node)
    .registry.parts.store.list(prefix)
    .map(({ key }) => key.slice(prefix.length))
}

export async function copyDirectory(disk: Disk, to: string): Promise<void> {
  await disk.makeDirectory(to)
  for (const name of await disk.list('/data')) {
    const file = await disk.openRead(`/data/${name}`)
    await writeTextFile(disk, { directory: to, name }, await file.read(0, file.size))
    await file.close()
  }
}
