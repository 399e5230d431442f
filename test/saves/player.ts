import type { MeshNode, SaveCorrection, SaveOptions, SaveSession, StoredSave } from '../../src/index.js'
import { TestMesh } from '../../src/testing.js'

export const DIAMOND = 'minecraft:diamond'
export const STEVE = { player: 'steve' }

/** The place that all servers share for the save of one player. */
export class SaveFile {
  stored: StoredSave<number> | undefined
  writes = 0
}

/** One login of a player, whose whole state is a number of diamonds. A new player has 64. */
export class Login {
  diamonds = 0
  readonly corrections: SaveCorrection[] = []
  session!: SaveSession
  isFailing = false

  constructor(
    readonly node: MeshNode,
    readonly file: SaveFile,
  ) {}

  get callbacks(): SaveOptions<number> {
    return {
      read: () => this.file.stored,
      apply: (state) => {
        this.diamonds = state ?? 64
      },
      correct: (corrections) => {
        this.corrections.push(...corrections)
        for (const { amount, item } of corrections) if (item === DIAMOND) this.diamonds += Number(amount)
      },
      snapshot: () => this.diamonds,
      write: (save) => {
        if (this.isFailing) throw new Error('the store is down')
        this.file.stored = save
        this.file.writes += 1
      },
    }
  }

  async open(options: Partial<SaveOptions<number>> = {}): Promise<this> {
    this.session = await this.node.saves.open(STEVE, { ...this.callbacks, ...options })
    return this
  }

  deposit(amount: number) {
    const receipt = this.node
      .storage('vault')
      .deposit(DIAMOND, amount, { scope: this.session.scope, by: 'steve' })
    this.diamonds -= amount
    return receipt
  }
}

/** A hub and a game server that know each other, and the save of one player. */
export async function twoServers() {
  const mesh = new TestMesh()
  const hub = await mesh.start('hub')
  const game = await mesh.start('game')
  await mesh.passUntil(game.ready)
  await mesh.pass(3_000)
  const file = new SaveFile()
  const login = (node: MeshNode, options?: Partial<SaveOptions<number>>) =>
    mesh.passUntil(new Login(node, file).open(options))
  return { mesh, hub, game, file, login, [Symbol.asyncDispose]: () => mesh.stop() }
}

export function inVault(node: MeshNode): number {
  return Number(node.storage('vault').quantity(DIAMOND))
}
