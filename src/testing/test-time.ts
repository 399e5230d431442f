import { AbortedError } from '../base/model/errors.js'
import { createRealEnvironment } from '../platform/real-environment.js'
import { hintWhileStalled } from '../platform/stall-hint.js'
import { EventKind } from '../virtual/kernel/event.js'
import { Kernel } from '../virtual/kernel/kernel.js'

/** The interval between readings of the real clock. */
const REAL_STEP_MS = 1

const HINT =
  "silo-mesh: no time is passing in a TestMesh, so no call of its nodes can finish. If the test waits for one, write `await mesh.passUntil(call)`, or use `new TestMesh({ time: 'real' })`. If the test is over, call `mesh.stop()`."

/** Moves the time of a test: on demand, or as the real clock does. */
export class TestTime {
  readonly kernel: Kernel
  readonly #isReal: boolean
  /** For each pending wait, the callback that fails it. */
  readonly #waits = new Set<(error: unknown) => void>()
  #isRunning = false
  #hasEnded = false
  #endStall: (() => void) | undefined

  constructor(seed: number | string, isReal: boolean) {
    // An error that no code of the node has caught would end a real process: here it ends the test.
    this.kernel = new Kernel({ seed, onError: (error) => this.#failAll(error) })
    this.#isReal = isReal
    if (isReal) this.#followClock().catch((error) => this.#failAll(error))
  }

  passUntil<Value>(promise: Promise<Value>, timeoutMs: number): Promise<Value> {
    return new Promise((resolve, reject) => {
      const limit = this.kernel.schedule(timeoutMs * 1000, EventKind.harness, () =>
        fail(new AbortedError(`still pending after ${timeoutMs} ms`)),
      )
      const end = () => {
        limit.cancel()
        this.#waits.delete(fail)
        if (this.#waits.size === 0 && !this.#isReal) this.kernel.stop()
      }
      const fail = (error: unknown) => {
        end()
        reject(error)
      }
      this.#waits.add(fail)
      promise.then((value) => {
        end()
        resolve(value)
      }, fail)
      if (!this.#isReal) this.#runWhileNeeded().catch((error) => this.#failAll(error))
    })
  }

  pass(ms: number): Promise<void> {
    return this.passUntil(this.after(ms), ms + 1)
  }

  /** Resolves when that much time has passed, which takes some other wait. */
  after(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.kernel.schedule(ms * 1000, EventKind.harness, resolve)
    })
  }

  end(): void {
    this.#hasEnded = true
    this.#endStall?.()
  }

  /** Runs the kernel while any wait is pending. Each wait's timeout is an event, so the queue is never empty. */
  async #runWhileNeeded(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    this.#endStall?.()
    try {
      while (this.#waits.size > 0) await this.kernel.run(Number.MAX_SAFE_INTEGER)
    } finally {
      this.#isRunning = false
      if (!this.#hasEnded) this.#endStall = hintWhileStalled(HINT)
    }
  }

  async #followClock(): Promise<void> {
    const { clock, scheduler, keepProcessAlive } = createRealEnvironment()
    const letProcessEnd = keepProcessAlive()
    const startMs = clock.monotonicMs()
    while (!this.#hasEnded) {
      await this.kernel.run((clock.monotonicMs() - startMs) * 1000)
      await new Promise<void>((resolve) => scheduler.after(REAL_STEP_MS, resolve))
    }
    letProcessEnd()
  }

  #failAll(error: unknown): void {
    for (const fail of [...this.#waits]) fail(error)
  }
}
