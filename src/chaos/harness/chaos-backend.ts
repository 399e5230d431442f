import type { Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { BackendSettings } from '../../node/config/backend-settings.js'
import { ProcessFailure } from '../../platform/forked-program.js'
import type { ServerProgram } from '../../platform/server-program.js'
import { PRIVATE_BACKENDS } from '../backends/private-backend.js'
import { ChaosInputError } from '../input-error.js'
import type { RunDirectory } from './run-directory.js'

/** PostgreSQL does not start while processes of its killed predecessor remain. */
const START_ATTEMPTS = 5
const RETRY_MS = 500

/** The private backend of one run, or its private database of saves. */
export class ChaosBackend {
  private constructor(
    private readonly environment: Environment,
    private readonly directory: RunDirectory,
    readonly settings: BackendSettings,
    private readonly program: ServerProgram | undefined,
  ) {}

  /** Prepares what that option has asked for, without starting it. @throws ChaosInputError if its programs are missing */
  static async make(
    environment: Environment,
    directory: RunDirectory,
    option: 'backend' | 'saves',
    type: string,
  ): Promise<ChaosBackend> {
    const path = `${directory.path}/${option}`
    await environment.disk.makeDirectory(path)
    const { program, settings } = await PRIVATE_BACKENDS[type]!(path).catch((cause: Error) => {
      throw new ChaosInputError(`--${option} ${type}: ${cause.message}`, { cause })
    })
    return new ChaosBackend(environment, directory, settings, program)
  }

  /** SQLite is a file, so it has no server to kill and no port to put a proxy in front of. */
  get hasServer(): boolean {
    return this.program !== undefined
  }

  get port(): number | undefined {
    return this.hasServer ? Number(new URL(String(this.settings.url)).port) : undefined
  }

  /** Returns the settings for a node that reaches the backend through this proxy. */
  settingsBy(proxy: string): BackendSettings {
    if (!this.hasServer) return this.settings
    const url = new URL(String(this.settings.url))
    url.port = new URL(proxy).port
    return { ...this.settings, url: url.href }
  }

  /** @throws ProcessFailure, as when its port is taken */
  async start(attempts = START_ATTEMPTS): Promise<void> {
    try {
      await this.program?.start()
    } catch (error) {
      if (attempts <= 1) throw new ProcessFailure((error as Error).message)
      await pause(this.environment.scheduler, RETRY_MS)
      return this.start(attempts - 1)
    }
    await this.record()
  }

  async freeze(): Promise<void> {
    await this.record()
    await this.program?.signal('SIGSTOP')
  }

  async thaw(): Promise<void> {
    await this.program?.signal('SIGCONT')
  }

  async kill(): Promise<void> {
    await this.program?.signal('SIGKILL')
    await this.program?.kill()
  }

  private async record(): Promise<void> {
    for (const pid of (await this.program?.processes()) ?? []) await this.directory.add(pid)
  }
}
