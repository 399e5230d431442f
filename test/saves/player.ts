import type {
  MeshNode,
  SaveCorrection,
  SaveEnvelope,
  SaveSession,
  SessionOptions,
  StoredSave,
} from '../../src/index.js'
import { ConflictError } from '../../src/index.js'
import { TestMesh, type TestNodeOptions } from '../../src/testing.js'

export const DIAMOND = 'minecraft:diamond'
export const STEVE = { player: 'steve' }

/** The options of a session in which the test decides when a save is written, and waits for an absent owner. */
export const SAVED_BY_HAND = { comparesAndSwaps: true, takeOverAfterMs: undefined, autosaveMs: undefined }

/** The place that all servers share for the save of one player. */
export class SaveFile {
  stored: StoredSave<number> | undefined
  writes = 0

  get diamonds(): number {
    return (this.stored!.state as unknown as SaveEnvelope<number>).state
  }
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

  get callbacks(): SessionOptions<number> {
    return {
      ...SAVED_BY_HAND,
      read: () => this.file.stored,
      apply: (state) => {
        this.diamonds = state ?? 64
      },
      inventory: {
        contents: () => [{ item: DIAMOND, amount: this.diamonds }],
        insert: ({ key }, most) => this.add(key, most),
        extract: ({ key }, most) => -this.add(key, -Math.min(most, this.diamonds)),
      },
      onReconciled: ({ corrections }) => this.corrections.push(...corrections),
      snapshot: () => this.diamonds,
      write: (save, { replaces }) => {
        if (this.isFailing) throw new Error('the store is down')
        if ((this.file.stored?.mark ?? null) !== replaces)
          throw new ConflictError('the save has been replaced')
        this.file.stored = save
        this.file.writes += 1
      },
    }
  }

  private add(item: string, amount: number): number {
    if (item !== DIAMOND) return 0
    this.diamonds += amount
    return amount
  }

  async open(options: Partial<SessionOptions<number>> = {}): Promise<this> {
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
export async function twoServers(options: TestNodeOptions = {}) {
  const mesh = new TestMesh()
  const hub = await mesh.start('hub', options)
  const game = await mesh.start('game', options)
  await mesh.passUntil(game.ready)
  await mesh.pass(3_000)
  const file = new SaveFile()
  const login = (node: MeshNode, options?: Partial<SessionOptions<number>>) =>
    // The corrections are reported just after the login.
    mesh.passUntil(new Login(node, file).open(options)).finally(() => mesh.pass(10))
  return { mesh, hub, game, file, login, [Symbol.asyncDispose]: () => mesh.stop() }
}

export function inVault(node: MeshNode): number {
  return Number(node.storage('vault').quantity(DIAMOND))
}
