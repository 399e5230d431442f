import { randomBytes } from 'node:crypto'
import { hostname } from 'node:os'
import type { Environment, Scheduler, Timer } from '../base/ports/environment.js'
import { plain } from '../base/util/visible-text.js'
import { machineName } from './machine-name.js'
import { createRealClock } from './real-clock.js'
import { createRealCompressor } from './real-compressor.js'
import { createRealDisk } from './real-disk.js'
import { createRealMachineMemory } from './real-machine-memory.js'
import { realSigner } from './real-signer.js'
import { createRealNetwork } from './websocket/real-network.js'

/** setTimeout takes 31 bits; a longer wait is a chain of shorter ones. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1
/**
 * The event loop counts whole milliseconds, so a timer often fires just before it is due, and then has to wake the thread again.
 * A timer of at least this length can afford the extra millisecond that prevents that.
 */
const LENIENT_FROM_MS = 50

/** The environment of production: this process's clocks, randomness, timers, sockets and files. */
export function createRealEnvironment(): Environment {
  return {
    clock: createRealClock(),
    random: { ...realRandom },
    scheduler: realScheduler,
    network: createRealNetwork(),
    // Loaded on demand, because the package is optional.
    openSwarm: async (options) => (await import('./hyperswarm/hyperdht-swarm.js')).openHyperdhtSwarm(options),
    disk: createRealDisk(),
    compressor: createRealCompressor(),
    signer: realSigner,
    processName: `pid ${process.pid} on ${hostname()}`,
    machineName: machineName(),
    machineMemory: createRealMachineMemory(),
    warn: (message) => process.emitWarning(plain(message), 'SiloMeshWarning'),
    keepProcessAlive: () => {
      const handle = setInterval(() => undefined, MAX_TIMEOUT_MS)
      return () => clearInterval(handle)
    },
  }
}

export const realRandom: Environment['random'] = { bytes: randomArray, uniform: () => Math.random() }

/** Each save needs a few random bytes, and one call of the generator costs about the same for a hundred saves. Secrets are longer, and bypass the pool. */
const POOLED = { mostBytes: 8, poolBytes: 1_024 } as const
let pool: Uint8Array = new Uint8Array()

function randomArray(length: number): Uint8Array {
  if (length > POOLED.mostBytes) return Uint8Array.from(randomBytes(length))
  if (length > pool.length) pool = new Uint8Array(randomBytes(POOLED.poolBytes))
  const bytes = pool.slice(0, length)
  pool = pool.subarray(length)
  return bytes
}

const realScheduler: Scheduler = {
  after: (delayMs, task) => new RealTimer(delayMs, task),
  soon: (task) => {
    setImmediate(task)
  },
}

class RealTimer implements Timer {
  private readonly dueMs: number
  private handle: NodeJS.Timeout | undefined

  constructor(
    delayMs: number,
    private readonly task: () => void,
  ) {
    this.dueMs = performance.now() + delayMs
    const waitMs = Math.max(0, Math.ceil(delayMs)) + (delayMs >= LENIENT_FROM_MS ? 1 : 0)
    // Never run the task synchronously, since the caller does not have its timer yet.
    this.handle = setTimeout(() => this.wait(), Math.min(waitMs, MAX_TIMEOUT_MS))
    this.handle.unref()
  }

  cancel(): void {
    clearTimeout(this.handle)
    this.handle = undefined
  }

  private wait(): void {
    const remainingMs = this.dueMs - performance.now()
    // Also re-armed when the loop's coarser clock fires a fraction of a millisecond early.
    if (remainingMs <= 0) {
      this.task()
      return
    }
    this.handle = setTimeout(() => this.wait(), Math.min(Math.ceil(remainingMs), MAX_TIMEOUT_MS))
    this.handle.unref()
  }
}
