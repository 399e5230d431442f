import type {
  Backend,
  BackendConnectOptions,
  BackendSession,
  CellPiece,
  ServerMessage,
} from '../base/ports/backend.js'
import { SeededRandom } from '../base/util/seeded-random.js'

/** The probability of each fault, from 0 to 1. */
export interface BackendFaults {
  /** Calls that do their work and then fail, as when a connection breaks in the middle. */
  readonly broken: number
  /** Messages that never arrive. */
  readonly lost: number
  /** Messages that arrive twice, and pieces that are offered twice. */
  readonly doubled: number
  /** Messages that arrive after later ones. */
  readonly late: number
}

const NO_FAULTS: BackendFaults = { broken: 0, lost: 0, doubled: 0, late: 0 }

/** Wraps a backend and injects faults: those that the contract allows, and those that no backend can prevent. */
export class FaultyBackend implements Backend {
  readonly name: string
  /** No call gets through, and none of those under way gets an answer. */
  isAway = false
  faults = NO_FAULTS
  private readonly random: SeededRandom
  private held: ServerMessage[] = []

  constructor(
    private readonly backend: Backend,
    seed: number | string = 1,
  ) {
    this.name = backend.name
    this.random = new SeededRandom(seed)
  }

  /** Everything works from now on. */
  heal(): void {
    this.isAway = false
    this.faults = NO_FAULTS
  }

  async connect(options: BackendConnectOptions): Promise<BackendSession> {
    this.requireThere()
    const session = await this.backend.connect(options)
    if (this.isAway || this.random.chance(this.faults.broken)) {
      await session.close()
      throw new Error('the connection broke')
    }
    const { cells, identity, keys, losesOnCrash, messages } = session
    const offer = async (pieces: readonly CellPiece[]) => {
      const areTaken = await cells.offer(pieces)
      if (this.random.chance(this.faults.doubled)) await cells.offer(pieces)
      return areTaken
    }
    return {
      ...(identity !== undefined && { identity }),
      ...(losesOnCrash && { losesOnCrash }),
      cells: {
        positions: (partition) => this.call(() => cells.positions(partition)),
        read: (query) => this.call(() => cells.read(query)),
        offer: (pieces) => this.call(() => offer(pieces)),
        forget: (partition, replica) => this.call(() => cells.forget(partition, replica)),
      },
      keys: {
        read: (query) => this.call(() => keys.read(query)),
        append: (commands) => this.call(() => keys.append(commands)),
        truncate: (before) => this.call(() => keys.truncate(before)),
      },
      messages: {
        send: (sent) => this.call(() => messages.send(this.carried(sent))),
        receive: () => this.call(() => messages.receive()),
      },
      close: () => session.close(),
    }
  }

  private async call<Value>(work: () => Promise<Value>): Promise<Value> {
    this.requireThere()
    const value = await work()
    this.requireThere()
    if (this.random.chance(this.faults.broken)) throw new Error('the connection broke')
    return value
  }

  private requireThere(): void {
    if (this.isAway) throw new Error('the backend is away')
  }

  private carried(messages: readonly ServerMessage[]): ServerMessage[] {
    const { doubled, late, lost } = this.faults
    const carried: ServerMessage[] = []
    const held = this.held
    this.held = []
    for (const message of messages) {
      if (this.random.chance(lost)) continue
      if (this.random.chance(late)) this.held.push(message)
      else carried.push(message)
      if (this.random.chance(doubled)) carried.push(message)
    }
    return [...carried, ...held]
  }
}
