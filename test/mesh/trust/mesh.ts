import type { Test } from 'tap'
import { type Logger, type MeshNode, redeemInvite } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh, type TestNodeOptions } from '../../../src/testing.js'

/** Servers in virtual time, whose logs are kept. */
export class LoggedMesh extends TestMesh {
  readonly lines: string[] = []

  constructor(t: Test, seed = 1) {
    super({ seed })
    t.teardown(() => this.stop())
  }

  override start(serverId: string, options: TestNodeOptions = {}): Promise<MeshNode> {
    const log = (fields: object, message: string) =>
      void this.lines.push(`${serverId}: ${message} ${JSON.stringify(fields)}`)
    const logger: Logger = { debug: () => undefined, info: log, warn: log, error: log }
    return super.start(serverId, { logger, listen: { host: serverId, port: 7000 }, ...options })
  }

  /** Voters a, b and c, whose keys are bound. */
  async three(): Promise<[MeshNode, MeshNode, MeshNode]> {
    const a = await this.start('a', { found: 'without-asking' })
    const [b, c] = [await this.start('b'), await this.start('c')]
    await this.pass(5_000)
    return [a, b, c]
  }

  /** Spends a token on the machine with that name. A node of another mesh lends its process for that. */
  async redeem(token: string, serverId: string, machine = serverId) {
    const helper = await this.start(machine, {
      dataDir: '/helper',
      peers: [],
      listen: { host: machine, port: 1 },
    })
    try {
      const { environment } = coreOf(helper)
      return await this.passUntil(redeemInvite({ token, serverId, directory: '/data', environment }))
    } finally {
      this.crash(machine)
    }
  }

  async join(token: string, serverId: string, options: TestNodeOptions = {}): Promise<MeshNode> {
    const node = await this.start(serverId, { ...(await this.redeem(token, serverId)), ...options })
    await this.pass(5_000)
    return node
  }

  hasLogged(pattern: RegExp): boolean {
    return this.lines.some((line) => pattern.test(line))
  }
}

export const IN_MEMORY = { dataDir: undefined, durability: 'memory' } as unknown as TestNodeOptions

export function linksOf(node: MeshNode): string[] {
  return [...coreOf(node).links.links.keys()].sort()
}

export function generationOf(node: MeshNode): number {
  return coreOf(node).trust.parts.ring.generation
}
