import { ControlClient } from '../admin/client.js'
import { NoNodeError } from '../admin/errors.js'
import { type Given, routes } from '../admin/routes.js'
import { SiloMeshError } from '../base/model/errors.js'
import type { LiveWrite } from '../base/model/store-token.js'
import type { CommandContext } from '../terminal/context.js'
import { ProgressBar } from '../terminal/progress-bar.js'
import type { KnownStores } from './known-stores.js'

/** A server may have to ask several others, and each its database. */
const PROBES_MS = 15_000

export type HoldOutcome = Given<'backup_release'> & {
  /** From the request for the hold until both copies were fixed. */
  readonly held_ms: number
}

/** The running server whose directory is copied, as the one that holds the mesh. */
export class HoldingServer {
  private readonly client

  constructor(
    private readonly context: CommandContext,
    readonly dataDir: string,
    readonly serverId: string,
  ) {
    this.client = new ControlClient(routes, dataDir)
  }

  /** Has all servers reconcile the saves of players who are offline. @throws NoNodeError */
  async reconcile(signal: AbortSignal): Promise<void> {
    const progress = new ProgressBar(this.context, 'reconciling saves', 1)
    let most = 1
    try {
      for await (const { left } of this.client.follow('backup_reconcile', {}, signal)) {
        most = Math.max(most, left)
        progress.update(1 - left / most)
      }
    } catch (error) {
      if (error instanceof NoNodeError)
        throw new NoNodeError(
          `no node runs on ${this.dataDir}, and only a running server can hold the mesh for a backup of its saves`,
        )
      throw error
    } finally {
      progress.end()
    }
    signal.throwIfAborted()
  }

  /** Calls `fix` while the mesh is held, and releases it however that ends. */
  async during(holdMs: number, fix: () => Promise<void>): Promise<HoldOutcome> {
    const { clock } = this.context.environment
    const beganMs = clock.monotonicMs()
    const { id } = await this.client.call('backup_hold', { hold_ms: holdMs }, holdMs)
    try {
      await fix()
    } catch (error) {
      await this.release(id)
      throw error
    }
    const held_ms = Math.round(clock.monotonicMs() - beganMs)
    return { held_ms, ...(await this.release(id)) }
  }

  /** Has the live servers write probes before `fix`, and returns those that they confirm after it. */
  async withProbes<Result>(fix: () => Promise<Result>): Promise<[Result, LiveWrite[]]> {
    const writes = await this.writesOf(this.client.call('save_stores_probe', {}, PROBES_MS))
    const confirm = () =>
      writes.length === 0 ? [] : this.writesOf(this.client.call('save_stores_confirm', { writes }, PROBES_MS))
    const result = await fix().catch(async (error: unknown) => {
      await confirm()
      throw error
    })
    return [result, await confirm()]
  }

  /** Never fails, because the dumps are worth keeping even if the server has stopped by now. */
  async knownStores(): Promise<KnownStores> {
    try {
      return await this.client.call('save_stores', {})
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      return { failure: error.message }
    }
  }

  /** A store without a probe is reported as unchecked. */
  private async writesOf(call: Promise<Given<'save_stores_probe'>>): Promise<LiveWrite[]> {
    try {
      return (await call).writes
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      this.context.stderr.write(`The stores could not be checked for being copies: ${error.message}\n`)
      return []
    }
  }

  /** Every server ends its hold by itself if this fails. */
  private async release(id: string): Promise<Given<'backup_release'>> {
    try {
      return await this.client.call('backup_release', { id })
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      const detail = `could not say whether the hold has lasted, so any move near it may be doubled or lost (${error.message})`
      return { gaps: [{ server: this.serverId, kind: 'lapsed', detail }], unheld: [] }
    }
  }
}
