import { SiloMeshError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { SeededRandom } from '../../base/util/seeded-random.js'
import { uuidV7 } from '../../base/util/uuid.js'
import type { Operation } from '../core/history/records.js'
import type { WorkloadContext } from '../servers/workload.js'
import { CARGOES, chestOf } from './chests.js'
import type { Game } from './game.js'
import { stackSizeOf } from './loot.js'

/** The pause between two strong operations of one server. */
const PAUSE_MS = 120
/** This is shorter than an election on a busy machine, so that the demo also meets refusals and unknown outcomes. */
const STRONG_TIMEOUT_MS = 2_000
/** How often an operation with an unknown outcome is tried under the same id. */
const MAX_TRIES = 3
/** At this rate a stack takes about two seconds, so a kill interrupts many transfers. */
const ITEMS_PER_SECOND = 32

interface Place {
  readonly anchor: string
  readonly chest: string
}

/**
 * The builders of one server, who work one after the other. They place anchors, put a stack of items into the chest of
 * one, and link it with another by a transfer. The transfer then moves the stack.
 */
export class Builder {
  private building: Promise<void> | undefined
  private isResting = true
  private readonly random: SeededRandom
  private placed: number
  /** This server's anchors that are known to exist. Each new transfer links the last two. */
  private readonly places: Place[]

  constructor(
    private readonly context: WorkloadContext,
    private readonly game: Game,
  ) {
    const { serverId, seed } = context.params
    const asked = context.before.filter((line) => 'anchor' in line)
    this.placed = asked.length
    this.places = asked.flatMap(({ anchor, outcome }, index) =>
      outcome === 'ok' ? [{ anchor, chest: chestOf(serverId, index + 1) }] : [],
    )
    this.random = new SeededRandom(seed).fork(serverId).fork('builder').fork(asked.length)
  }

  build(): void {
    if (!this.isResting) return
    this.isResting = false
    this.building = this.run()
    // `rest` is always called, and reports the failure.
    this.building.catch(() => undefined)
  }

  async rest(): Promise<void> {
    this.isResting = true
    await this.building
  }

  private async run(): Promise<void> {
    for (let turn = 0; !this.isResting; turn++) {
      if (turn % 3 === 2 && this.places.length >= 2) await this.link()
      else await this.place()
      await pause(this.context.environment.scheduler, PAUSE_MS)
    }
  }

  private async place(): Promise<void> {
    const { serverId } = this.context.node.identity
    const number = ++this.placed
    const id = uuidV7(this.context.environment)
    const storage = chestOf(serverId, number)
    const anchor = { id, storage, world: serverId, position: { x: number, y: 64, z: 0 } }
    const exists = await this.attempt(
      { type: 'create-anchor', anchor: id, ...this.game.begin('builder') },
      () => this.context.node.anchors.create(anchor, { timeoutMs: STRONG_TIMEOUT_MS }),
    )
    if (exists) this.places.push({ anchor: id, chest: storage })
  }

  private async link(): Promise<void> {
    const [from, to] = this.places.slice(-2)
    const item = this.random.pick(CARGOES)
    // If the transfer is never created, the stack simply stays in this chest.
    await this.game.perform([{ kind: 'deposit', storage: from!.chest, item, amount: stackSizeOf(item) }])
    const id = uuidV7(this.context.environment)
    const transfer = { id, from: from!.anchor, to: to!.anchor, items: [item], rate: ITEMS_PER_SECOND }
    await this.attempt({ type: 'create-transfer', transfer: id, ...this.game.begin('builder') }, () =>
      this.context.node.transfers.create(transfer, { timeoutMs: STRONG_TIMEOUT_MS }),
    )
  }

  /** Logs the operation and its outcome, and returns whether it has certainly taken effect. */
  private async attempt(operation: Operation, create: () => Promise<unknown>): Promise<boolean> {
    const { witness } = this.context
    const { id } = operation
    await witness.write(operation)
    for (let tries = 0; tries < MAX_TRIES; tries++) {
      try {
        await create()
        await witness.write({ id, end: witness.now(), outcome: 'ok' })
        return true
      } catch (error) {
        if (!(error instanceof SiloMeshError)) throw error
        if (error.indeterminate) continue
        // A refusal covers only this try. An earlier try with an unknown outcome may still take effect.
        if (tries === 0) await witness.write({ id, end: witness.now(), outcome: 'failed', error: error.code })
        return false
      }
    }
    return false
  }
}
