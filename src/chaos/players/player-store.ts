import { DiskError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import { folderSaves } from '../../save-stores/folder-saves.js'
import { mariadbSaves } from '../../save-stores/mariadb-saves.js'
import { postgresSaves } from '../../save-stores/postgres-saves.js'
import type { SaveStores } from '../../save-stores/save-stores.js'
import { type JointStore, jointSaveOf, withJointSave } from '../../saves/groups/joint-store.js'
import type { SaveStore } from '../../saves/save-options.js'
import { type DatabaseType, openMariadb, openPostgres } from './database-pools.js'

const TABLE = 'player_saves'
/** The table or subfolder of the chunks' saves, which is a store of its own. */
const CHUNKS = 'chunk_saves'
const SLOW_CALL_MS = 400
/** The default size of a pool, in both drivers. */
const POOL_SIZE = 10

/** Where the saves are: the path of a folder, or the URL of a database. */
export interface StorePlace {
  readonly type: 'folder' | DatabaseType
  readonly at: string
}

export type StoreCondition = 'good' | 'slow' | 'silent' | 'read-only' | 'away'

/** The store of saves as one server reaches it. The harness disturbs a database from outside, and a folder here. */
export class PlayerStore {
  private condition: StoreCondition = 'good'
  private calls = 0
  /** The errors of drivers and of the disk, with which a session may reject. */
  private readonly failures = new WeakSet<object>()
  /** Saves commit together only if they share this very object. */
  private readonly jointStores = new WeakMap<JointStore, JointStore>()

  private constructor(
    private readonly scheduler: Scheduler,
    private readonly stores: SaveStores,
    private readonly chunks: SaveStores,
    /** Keeps one connection of the game's pool busy for a moment. */
    private readonly occupy?: () => Promise<unknown>,
    readonly close: () => Promise<void> = () => Promise.resolve(),
  ) {}

  static async open(scheduler: Scheduler, { type, at }: StorePlace): Promise<PlayerStore> {
    if (type === 'folder') return new PlayerStore(scheduler, folderSaves(at), folderSaves(`${at}/${CHUNKS}`))
    if (type === 'postgres') {
      const pool = await openPostgres(at)
      return new PlayerStore(
        scheduler,
        postgresSaves(pool, TABLE),
        postgresSaves(pool, CHUNKS),
        () => pool.query('SELECT pg_sleep(0.1)'),
        () => pool.end(),
      )
    }
    const pool = await openMariadb(at)
    return new PlayerStore(
      scheduler,
      mariadbSaves(pool, TABLE),
      mariadbSaves(pool, CHUNKS),
      () => pool.query('SELECT SLEEP(0.1)'),
      () => pool.end(),
    )
  }

  of<State>(player: string): SaveStore<State> {
    return this.disturbed(this.stores.of(player))
  }

  ofChunk<State>(name: string): SaveStore<State> {
    return this.disturbed(this.chunks.of(name))
  }

  private disturbed<State>(store: ReturnType<SaveStores['of']>): SaveStore<State> {
    const joint = jointSaveOf(store.write)!
    const write: SaveStore<State>['write'] = (save, context) =>
      this.call('write', () => store.write(save, context))
    return {
      comparesAndSwaps: true,
      read: (context) => this.call('read', () => store.read<State>(context)),
      write: withJointSave(write, { ...joint, store: this.disturbedJointly(joint.store) }),
    }
  }

  private disturbedJointly(store: JointStore): JointStore {
    const disturbed: JointStore = this.jointStores.get(store) ?? {
      name: store.name,
      needsVersion: store.needsVersion,
      swapAll: (swaps, signal) => this.call('write', () => store.swapAll(swaps, signal)),
    }
    this.jointStores.set(store, disturbed)
    return disturbed
  }

  hasThrown(error: unknown): boolean {
    return error instanceof Error && this.failures.has(error)
  }

  /** Changes the condition of a folder, and returns how many calls were made since the last change. */
  set(condition: StoreCondition): number {
    const { calls } = this
    if (!this.occupy) this.condition = condition
    this.calls = 0
    return calls
  }

  /** Makes every further call hang, also that of a database, for a server that is about to be killed. */
  cutOff(): void {
    this.condition = 'silent'
  }

  /** Opens all connections of the pool, as the game's own queries do at a busy time. */
  async fillPool(): Promise<void> {
    await Promise.allSettled(Array.from({ length: POOL_SIZE }, () => this.occupy?.()))
  }

  private async call<Result>(kind: 'read' | 'write', work: () => Promise<Result>): Promise<Result> {
    const { condition } = this
    this.calls += 1
    try {
      if (condition === 'silent') await new Promise(() => undefined)
      if (condition === 'slow') await pause(this.scheduler, SLOW_CALL_MS)
      if (condition === 'away' || (condition === 'read-only' && kind === 'write'))
        throw new DiskError(`the folder of saves is ${condition}`)
      return await work()
    } catch (error) {
      if (error instanceof Error) this.failures.add(error)
      throw error
    }
  }
}
