import type { Backend, BackendConnectOptions, BackendSession } from '../../src/base/ports/backend.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { EventKind } from '../../src/virtual/kernel/event.js'
import type { Kernel } from '../../src/virtual/kernel/kernel.js'
import type { SimulatedProcess } from '../../src/virtual/kernel/process.js'
import type { StoreTrouble } from '../faults/fault.js'
import type { StoreTarget } from '../faults/injector.js'
import { Contents, strangersContents } from './contents.js'
import { sessionOver } from './session-over.js'

/** How the store behaves when nothing is wrong with it. */
export interface StoreProfile {
  readonly minLatencyUs: number
  readonly maxLatencyUs: number
  /** The way to the store takes so much longer, in each direction, for the servers from this number on. */
  readonly far?: { readonly from: number; readonly latencyUs: number }
  /** Share of changes of which a server is not informed: it has to look by itself. */
  readonly unheardShare: number
  /**
   * What sessions report as the store's identity: another one after each loss (the default), the same through all
   * losses, or another one for each server as well.
   */
  readonly identity?: 'changes' | 'stays' | 'differs'
  /** A proxy keeps idle connections open while the store restarts, so a server may never learn of the restart. */
  readonly isBehindProxy?: boolean
}

/** What a server asks of the store, as a function of what it holds. `writes`: it changes that. */
export interface Request<Value> {
  readonly writes: 'nothing' | 'less' | 'more' | 'messages'
  readonly work: (contents: Contents) => Value
}

/** The connection of one process. */
export interface Connection {
  readonly server: number
  readonly serverId: string
  readonly process: SimulatedProcess
  readonly onNews: BackendConnectOptions['onNews']
  /** The store has ended it, or the way to it is cut. */
  isBroken: boolean
}

/** With this share of answers a silent store does what it was asked, and says nothing. */
const SILENT_SHARE = 0.3
/** The server notices most broken connections at once, and the others when its call takes too long. */
const NOTICED_SHARE = 0.8
const LATE_FACTOR = 200
/** The interval between the past states that the store can roll back to. */
const REMEMBER_EVERY_US = 20_000

/** One place that servers reach: its contents, and how it calls itself. */
interface Instance {
  contents: Contents
  identity: string
}

/** A store that the servers share, with the contract of every backend and all that can go wrong with one. */
export class SimulatedStore implements StoreTarget {
  /** When it went back to an earlier state. */
  readonly lostUs: number[] = []
  /** How many sessions servers have opened. */
  sessions = 0
  readonly #random: SeededRandom
  readonly #troubles = new Set<StoreTrouble>()
  readonly #connections = new Set<Connection>()
  readonly #past: { readonly untilUs: number; readonly contents: Contents }[] = []
  #lives = 1
  #instance: Instance = { contents: new Contents(), identity: 'life-1' }
  /** The former one, which one server still uses. */
  #former: (Instance & { readonly server: number }) | undefined
  /** Another mesh has its data there: who reads it finds items that nobody here has put in. */
  readonly #stranger: Instance = { contents: strangersContents(), identity: 'stranger' }
  /** Requests that a frozen store has taken. */
  #waiting: (() => void)[] = []

  constructor(
    private readonly kernel: Kernel,
    private readonly profile: StoreProfile,
  ) {
    this.#random = kernel.random.fork('store')
  }

  get contents(): Contents {
    return this.#instance.contents
  }

  /** As one process of a server sees it. */
  backendOf(server: number, process: SimulatedProcess): Backend {
    return { name: 'simulated', connect: (options) => this.#connect(server, process, options) }
  }

  begin(trouble: StoreTrouble): boolean {
    const { backMs, kind, server } = trouble
    const isRestart = ['store-loses', 'store-older', 'store-empty', 'store-stranger', 'store-split'].includes(
      kind,
    )
    if (isRestart && (this.#isDown() || this.#former)) return false
    this.#troubles.add(trouble)
    if (kind === 'store-away') this.#disconnect(() => true)
    else if (kind === 'store-cut') this.#disconnect((connection) => connection.server === server)
    else if (kind === 'store-loses' || kind === 'store-older') this.#restart(this.#contentsBefore(backMs))
    else if (kind === 'store-empty') this.#restart(new Contents())
    else if (kind === 'store-split') this.#split(server)
    else if (kind === 'store-edited') this.contents.edit(this.#random)
    else if (kind === 'store-stranger') this.#disconnect(() => true)
    return true
  }

  end(trouble: StoreTrouble): void {
    if (!this.#troubles.delete(trouble)) return
    if (trouble.kind === 'store-frozen' && !this.#has('store-frozen'))
      for (const arrive of this.#waiting.splice(0)) arrive()
    if (trouble.kind === 'store-stranger') this.#disconnect(() => true)
    if (trouble.kind !== 'store-split') return
    this.#disconnect(({ server }) => server === this.#former?.server)
    this.#former = undefined
  }

  repair(servers: readonly number[]): void {
    for (const trouble of [...this.#troubles])
      if (trouble.kind !== 'store-cut' || servers.includes(trouble.server)) this.end(trouble)
  }

  /** Resolves or rejects in the process that asks, unless the answer gets lost. */
  ask<Value>(connection: Connection, { work, writes }: Request<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      const { process } = connection
      const answer = (act: () => void) =>
        process.schedule(this.#latencyUs(connection.server), EventKind.network, act)
      const fail = (why: string) => answer(() => reject(new Error(why)))
      const lives = this.#lives
      const arrive = () => {
        if (this.profile.isBehindProxy && (this.#isDown() || lives !== this.#lives))
          this.#disconnect((each) => each === connection)
        if (connection.isBroken) {
          if (this.#random.chance(NOTICED_SHARE)) fail('the connection broke')
          return
        }
        if (this.#has('store-frozen')) {
          this.#waiting.push(arrive)
          return
        }
        if (writes !== 'nothing' && this.#has('store-read-only')) return fail('READONLY')
        const adds = writes === 'more' || writes === 'messages'
        if (adds && this.#has('store-full')) return fail('no space left')
        const { contents } = this.#instanceFor(connection.server)
        if (writes !== 'nothing') this.#remember()
        const value = work(contents)
        if (adds) this.#inform(connection, writes === 'messages' ? writes : undefined)
        if (this.#has('store-silent') && this.#random.chance(SILENT_SHARE)) {
          this.#disconnect((each) => each === connection)
          if (this.#random.chance(NOTICED_SHARE)) fail('the connection broke')
          return
        }
        answer(() => resolve(value))
      }
      this.kernel.schedule(this.#latencyUs(connection.server), EventKind.network, arrive)
    })
  }

  #connect(
    server: number,
    process: SimulatedProcess,
    options: BackendConnectOptions,
  ): Promise<BackendSession> {
    const connection: Connection = { ...options, server, process, isBroken: false }
    return new Promise((resolve, reject) => {
      const answer = (act: () => void) => process.schedule(this.#latencyUs(server), EventKind.network, act)
      const arrive = () => {
        if (this.#isDown() || this.#isCut(server)) {
          answer(() => reject(new Error('connection refused')))
          return
        }
        this.#connections.add(connection)
        process.onDeath(() => this.#connections.delete(connection))
        this.sessions += 1
        const identity = this.#identityFor(server)
        const close = () => this.#connections.delete(connection)
        answer(() => resolve(sessionOver({ store: this, connection, identity, close })))
      }
      this.kernel.schedule(this.#latencyUs(server), EventKind.network, arrive)
    })
  }

  #instanceFor(server: number): Instance {
    if (this.#has('store-stranger')) return this.#stranger
    return this.#former?.server === server ? this.#former : this.#instance
  }

  #identityFor(server: number): string {
    if (this.profile.identity === 'stays') return 'store'
    const { identity } = this.#instanceFor(server)
    return this.profile.identity === 'differs' ? `${identity} for ${server}` : identity
  }

  #has(kind: StoreTrouble['kind']): boolean {
    for (const trouble of this.#troubles) if (trouble.kind === kind) return true
    return false
  }

  #isDown(): boolean {
    return (['store-away', 'store-loses', 'store-older', 'store-empty'] as const).some((kind) =>
      this.#has(kind),
    )
  }

  #isCut(server: number): boolean {
    for (const trouble of this.#troubles)
      if (trouble.kind === 'store-cut' && trouble.server === server) return true
    return false
  }

  #latencyUs(server: number): number {
    const { far, maxLatencyUs, minLatencyUs } = this.profile
    const latencyUs = this.#random.integer(minLatencyUs, maxLatencyUs)
    const factor = this.#has('store-late') ? this.#random.integer(1, LATE_FACTOR) : 1
    return latencyUs * factor + (far && server >= far.from ? far.latencyUs : 0)
  }

  #disconnect(which: (connection: Connection) => boolean): void {
    for (const connection of [...this.#connections]) {
      if (!which(connection)) continue
      connection.isBroken = true
      this.#connections.delete(connection)
    }
  }

  /** It runs again, with these contents. */
  #restart(contents: Contents): void {
    if (!this.profile.isBehindProxy) this.#disconnect(() => true)
    this.#instance = { contents, identity: `life-${++this.#lives}` }
    this.#past.splice(0)
    this.lostUs.push(this.kernel.nowUs)
  }

  /** A replica takes over, and one server does not notice. */
  #split(server: number): void {
    this.#former = { ...this.#instance, server }
    this.#disconnect((connection) => connection.server !== server)
    this.#instance = { contents: this.#instance.contents.copy(), identity: `life-${++this.#lives}` }
    this.lostUs.push(this.kernel.nowUs)
  }

  #remember(): void {
    const untilUs = this.kernel.nowUs
    if (untilUs - (this.#past.at(-1)?.untilUs ?? -REMEMBER_EVERY_US) < REMEMBER_EVERY_US) return
    this.#past.push({ untilUs, contents: this.#instance.contents.copy() })
  }

  #contentsBefore(backMs: number): Contents {
    const atUs = this.kernel.nowUs - backMs * 1_000
    return (this.#past.find(({ untilUs }) => untilUs >= atUs)?.contents ?? this.#instance.contents).copy()
  }

  #inform(source: Connection, what: 'messages' | undefined): void {
    for (const connection of this.#connections) {
      const { onNews, process, server } = connection
      if (connection === source || this.#instanceFor(server) !== this.#instanceFor(source.server)) continue
      if (this.#random.chance(this.profile.unheardShare)) continue
      process.schedule(this.#latencyUs(server), EventKind.network, () => onNews(what))
    }
  }
}
