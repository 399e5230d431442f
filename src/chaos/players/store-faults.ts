import { DiskError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { SaveStores, SwappingStore } from '../../save-stores/save-stores.js'
import { type JointStore, jointSaveOf, withJointSave } from '../../saves/groups/joint-store.js'
import type { SaveCallContext } from '../../saves/save-options.js'
import type { DatabaseType } from './database-pools.js'

const SLOW_CALL_MS = 400

/** Where the saves are: the path of a folder, or the URL of a database. */
export interface StorePlace {
  readonly type: 'folder' | DatabaseType
  readonly at: string
}

export type StoreCondition = 'good' | 'slow' | 'silent' | 'read-only' | 'away'

/** Stands between one server and its stores of saves. The harness disturbs a database from outside, and a folder here. */
export class StoreFaults {
  private condition: StoreCondition = 'good'
  private calls = 0
  /** The errors of drivers and of the disk, with which a session may reject. */
  private readonly failures = new WeakSet<object>()
  /** Saves commit together only if they share this very object. */
  private readonly jointStores = new WeakMap<JointStore, JointStore>()

  constructor(
    readonly scheduler: Scheduler,
    private readonly type: StorePlace['type'],
  ) {}

  /** Changes the stores in place, so that `startServer` can make them itself, with its own pool and checks. */
  disturb(stores: SaveStores): void {
    const undisturbed = stores.of.bind(stores)
    stores.of = (id, options) => this.disturbed(undisturbed(id, options))
  }

  private disturbed(store: SwappingStore): SwappingStore {
    const joint = jointSaveOf(store.write)!
    const read = <State>(context?: SaveCallContext) => this.call('read', () => store.read<State>(context))
    const write: SwappingStore['write'] = (save, context) =>
      this.call('write', () => store.write(save, context))
    return {
      ...store,
      read,
      write: withJointSave(write, { ...joint, store: this.disturbedJointly(joint.store) }),
    }
  }

  private disturbedJointly(store: JointStore): JointStore {
    const disturbed: JointStore = this.jointStores.get(store) ?? {
      name: store.name,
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
    if (this.type === 'folder') this.condition = condition
    this.calls = 0
    return calls
  }

  /** Makes every further call hang, also that of a database, for a server that is about to be killed. */
  cutOff(): void {
    this.condition = 'silent'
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
