import { NotRunningError, SiloMeshError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { StrongTransaction } from '../../consensus/group/strong-keys.js'
import { type RecordWriter, writeRecords } from './retirement-parts.js'

/** The delay before a retirement whose step has failed takes another. */
const RETRY_MS = 2_000
/** A member that returns to hundreds of open retirements leaves the strong keys to the game's calls. */
const MAX_UNDER_WAY = 16

export interface RetirementWritesOptions extends RecordWriter {
  readonly logger: Logger
  /** A write has ended, with or without effect. */
  readonly onEnded: () => void
}

/** Sends the steps of all retirements, one at a time for each, so that a step which fails delays no other retirement. */
export class RetirementWrites {
  /** At most `MAX_UNDER_WAY` servers, each removed when its write ends. */
  private readonly underWay = new Set<string>()
  /** By server, its last step if that has failed. The next one removes it, as does any change of the retirement. */
  private readonly failures = new Map<string, { readonly problem: string; readonly atMs: number }>()

  constructor(private readonly options: RetirementWritesOptions) {}

  /** Why the last step of this retirement has failed here. */
  problemOf(server: string): string | undefined {
    return this.failures.get(server)?.problem
  }

  /** Call it when no step of this retirement is due here any more. */
  forget(server: string): void {
    this.failures.delete(server)
  }

  isReady(server: string): boolean {
    const failedAtMs = this.failures.get(server)?.atMs ?? Number.NEGATIVE_INFINITY
    const isResting = this.options.environment.clock.monotonicMs() - failedAtMs < RETRY_MS
    return !isResting && !this.underWay.has(server) && this.underWay.size < MAX_UNDER_WAY
  }

  /** Resolves to whether the step has taken effect. One that another server has overtaken is no failure. */
  async send(server: string, step: string, transaction: StrongTransaction): Promise<boolean> {
    const { environment, logger, onEnded } = this.options
    this.underWay.add(server)
    try {
      const { succeeded } = await writeRecords(this.options, transaction)
      this.failures.delete(server)
      return succeeded
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      const problem = `the step '${step}' has failed: ${error.message}`
      if (problem !== this.problemOf(server) && !(error instanceof NotRunningError))
        logger.warn({ server, step, error }, 'a step of a retirement has failed; this server tries again')
      this.failures.set(server, { problem, atMs: environment.clock.monotonicMs() })
      return false
    } finally {
      this.underWay.delete(server)
      onEnded()
    }
  }
}
