import type { SyncEvent } from '../../../src/base/model/event.js'
import type { SyncSubscriber } from '../../../src/base/model/subscriber.js'
import type { EventDraft } from '../../../src/base/model/sync-provider.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { NETHER } from '../../run/for-storage-mod.js'
import { pauseOf } from '../attempt.js'
import { type Feature, follow, type Host, type Stage } from './stage.js'

const SALE = 'custom:sale'
const FAILING_SHARE = 0.05

/** What one server has heard of the sales, in whatever process. */
interface Books {
  /** The sales that its named subscriber has yet to get, each with the time of its publication. */
  readonly due: Map<string, number>
  /** When it was last told of a gap. */
  warnedUs: number
  /** By sale, the process that has last handled it. */
  readonly handledIn: Map<string, number>
  /** The last process that has stopped cleanly. */
  stopped?: number
}

/** The listeners of one connection. */
interface Listeners {
  readonly bookkeeper: SyncSubscriber
  /** The server's own sales that its loop over `events()` has yet to get. */
  readonly unseen: Set<string>
}

/** Shops publish their sales, and a named subscriber on each server gets every one or is told of the gap (X8). */
export class Sales implements Feature {
  readonly #books: ReadonlyMap<Host, Books>
  readonly #listeners = new Map<Host, Listeners>()
  /** A crash may erase a name that has only just been given, so names count from the first calm on. */
  #areNamesDurable = false

  constructor(private readonly stage: Stage) {
    this.#books = new Map(
      stage.servers.map((server) => [server, { handledIn: new Map(), due: new Map(), warnedUs: -1 }]),
    )
  }

  start(server: Host, node: MeshNode): void {
    const bookkeeper: SyncSubscriber = {
      name: 'books',
      types: [SALE],
      onEvent: async (event) => {
        await pauseOf(node, 10)
        if (this.stage.random.chance(FAILING_SHARE)) throw new Error('the books are locked')
        this.#handle(server, event)
      },
    }
    this.#listeners.set(server, { bookkeeper, unseen: new Set() })
    // A game that first awaits `ready` subscribes when the events that it has missed are here already.
    if (this.stage.random.chance(0.3)) node.provider.subscribe(bookkeeper)
    else
      this.stage.attempt(server, 'subscribe', () =>
        node.ready.then(() => node.provider.subscribe(bookkeeper)),
      )
    this.followSales(server, node)
  }

  followSales(server: Host, node: MeshNode): void {
    const { unseen } = this.#listeners.get(server)!
    unseen.clear()
    follow(node.provider.events({ types: [SALE] }), ({ entityId }) => unseen.delete(entityId))
  }

  /** Called just before a stop that no fault disturbs. */
  stopping(server: Host): void {
    this.#books.get(server)!.stopped = server.generation
  }

  unsubscribe(server: Host, node: MeshNode): void {
    node.provider.unsubscribe(this.#listeners.get(server)!.bookkeeper)
  }

  async play(server: Host, { provider }: MeshNode): Promise<void> {
    const { isolated, random, run } = this.stage
    const { unseen } = this.#listeners.get(server)!
    const publishedUs = run.nowUs
    const isBatch = this.#hosts(server, NETHER) && random.chance(0.5)
    const drafts = isBatch ? [{ ...this.#draft(), world: NETHER }, this.#draft()] : [this.#draft()]
    for (const { entityId } of drafts) unseen.add(entityId)
    try {
      await (isBatch ? provider.publishBatch(drafts, { level: 'QUORUM' }) : provider.publish(drafts[0]!))
    } catch (error) {
      for (const { entityId } of drafts) unseen.delete(entityId)
      throw error
    }
    // The world has two hosts, and its majority needs both.
    if (isBatch && isolated && isolated === this.stage.isolated && !run.store)
      this.stage.require(
        'X8',
        server,
        !this.#hosts(isolated, NETHER),
        'a batch is at QUORUM on one host of two',
      )
    for (const draft of drafts) this.#expect(draft, publishedUs)
  }

  async settle(): Promise<void> {
    await this.stage.eventually('X8', 'every sale arrives, or its gap is reported', (server) => {
      const { due, handledIn, warnedUs } = this.#books.get(server)!
      for (const [sale, publishedUs] of due)
        if (handledIn.has(sale) || warnedUs >= publishedUs) due.delete(sale)
      if (due.size > 0) return `has a named subscriber that has missed ${[...due.keys()].join(', ')}`
      const [unseen] = this.#listeners.get(server)!.unseen
      return unseen && `has a loop over events() that has missed ${unseen}`
    })
    this.#areNamesDurable = true
  }

  #expect({ entityId, world }: EventDraft, publishedUs: number): void {
    if (!this.#areNamesDurable) return
    for (const [server, { due }] of this.#books)
      if (this.#hosts(server, world) && !this.stage.emptied.has(server)) due.set(entityId, publishedUs)
  }

  #handle(server: Host, { entityId, type }: SyncEvent): void {
    const books = this.#books.get(server)!
    if (type === 'STORAGE_SYNC_FULL') {
      books.warnedUs = this.stage.run.nowUs
      return
    }
    const before = server.generation - 1
    const isRepeat = books.stopped === before && books.handledIn.get(entityId) === before
    this.stage.require('X8', server, !isRepeat, `${entityId} comes again after a clean stop`)
    books.handledIn.set(entityId, server.generation)
  }

  #hosts({ number }: Host, world: string | undefined): boolean {
    return world === undefined || this.stage.run.options.worlds[number]!.includes(world)
  }

  #draft(): EventDraft {
    return { type: SALE, entityType: 'sale', entityId: `sale-${this.stage.serial()}` }
  }
}
