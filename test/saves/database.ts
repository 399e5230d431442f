import {
  type MeshNode,
  SaveCallbackError,
  type SaveStore,
  type SessionOptions,
  type StoredSave,
} from '../../src/index.js'
import { TestMesh, type TestNodeOptions } from '../../src/testing.js'
import { Bag, type Items, warningsOf } from './carrier.js'
import { DIAMOND } from './player.js'

/** 'queueing' lets writes wait, as behind a lock, 'silent' never answers, and 'refusing' rejects them with an error of the game's own. */
export type Mode = 'up' | 'away' | 'read-only' | 'queueing' | 'refusing' | 'silent'

/** A table of saves that compares and swaps. */
export class Database {
  readonly rows = new Map<string, StoredSave<unknown>>()
  readonly calls = { reads: 0, writes: 0 }
  mode: Mode = 'up'
  private queue: (() => void)[] = []

  /** `connection` overrides the mode for one session. */
  of(player: string, connection: { mode?: Mode } = {}): SaveStore<never> {
    const modeNow = () => connection.mode ?? this.mode
    return {
      comparesAndSwaps: true,
      read: () => {
        this.calls.reads += 1
        if (modeNow() === 'silent') return new Promise(() => undefined)
        if (modeNow() === 'away') throw new Error('connection refused')
        return this.rows.get(player) as StoredSave<never> | undefined
      },
      write: async (save, { replaces }) => {
        this.calls.writes += 1
        if (modeNow() === 'away' || modeNow() === 'refusing') throw new Error('the write has failed')
        if (modeNow() === 'silent') await new Promise(() => undefined)
        if (modeNow() === 'read-only') throw new SaveCallbackError('the database is read-only')
        if (modeNow() === 'queueing') await new Promise<void>((resolve) => this.queue.push(resolve))
        if ((this.rows.get(player)?.mark ?? null) !== replaces) throw new Error('the save has been replaced')
        this.rows.set(player, save)
      },
    }
  }

  recover(): void {
    this.mode = 'up'
    for (const commit of this.queue.splice(0)) commit()
  }
}

/** Three servers, and players with the default options. A new player has 64 diamonds. */
export async function recommendedNetwork(common: TestNodeOptions = {}) {
  const mesh = new TestMesh()
  const database = new Database()
  const { logger, warnings } = warningsOf()
  const start = (name: string, options: TestNodeOptions = {}) =>
    mesh.start(name, { listen: { host: name, port: 7001 }, logger, ...common, ...options })
  const [lobby, hub, mine] = [await start('lobby'), await start('hub'), await start('mine')]
  await mesh.pass(5_000)

  const open = async (node: MeshNode, player: string, options: Partial<SessionOptions<Items>> = {}) => {
    const bag = new Bag()
    const session = await node.saves.open<Items>(
      { player },
      {
        ...database.of(player),
        apply: (state) => {
          bag.items = { ...(state ?? { [DIAMOND]: 64 }) }
        },
        snapshot: () => bag.items,
        inventory: bag,
        ...options,
      },
    )
    return { bag, session, vault: session.storage('vault'), diamonds: () => bag.items[DIAMOND] ?? 0 }
  }
  const login: typeof open = (...all) => mesh.passUntil(open(...all), { timeoutMs: 120_000 })
  /** Lets so much virtual time pass, and tells what has become of a login that began then. */
  const outcomeAfter = async (ms: number, opening: Promise<unknown>) => {
    let outcome = 'waiting'
    opening.then(
      () => (outcome = 'in'),
      (error) => (outcome = error.code),
    )
    await mesh.pass(ms)
    return outcome
  }
  const parts = { mesh, database, warnings, start, lobby, hub, mine, open, login, outcomeAfter }
  return { ...parts, [Symbol.asyncDispose]: () => mesh.stop() }
}
