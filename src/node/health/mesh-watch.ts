import { pause } from '../../base/util/deadline.js'
import type { SaveActivity } from '../../saves/server/save-status.js'
import type { NodeCore } from '../node-core.js'
import type { Monitor } from '../status/monitor.js'
import { isAway } from './absences.js'
import type { HealthFacts } from './health-facts.js'
import { type Answers, askServers, judgeAnswers, type MeshFinding } from './mesh-health.js'
import type { Health } from './verdict.js'

/** The pause between two rounds of questions. */
const ASK_EVERY_MS = 5_000
/** Older answers are from an earlier visit to the dashboard, and are not shown. */
const KEEP_MS = 30_000
/** How long the first look waits for answers, so that the page does not begin with this server's verdict alone. */
const FIRST_ANSWERS_MS = 1_500

export interface MeshOverview {
  readonly facts: HealthFacts
  readonly health: Health<MeshFinding>
  /** The sessions of each server that has reported them, including this one. */
  readonly sessions: ReadonlyMap<string, SaveActivity>
}

/** The verdict of `doctor` for a dashboard that looks every second. It asks the other servers only while somebody looks. */
export class MeshWatch {
  /** Each round replaces them. */
  private answers: Answers = new Map()
  private answeredMs = Number.NEGATIVE_INFINITY
  private asking: Promise<void> | undefined

  constructor(
    private readonly core: NodeCore,
    private readonly monitor: Monitor,
  ) {}

  async look(): Promise<MeshOverview> {
    const { config, environment, saves } = this.core
    const ageMs = environment.clock.monotonicMs() - this.answeredMs
    if (ageMs >= ASK_EVERY_MS) this.asking ??= this.ask()
    if (ageMs >= KEEP_MS) {
      this.answers = new Map()
      const answered = new AbortController()
      await Promise.race([this.asking, pause(environment.scheduler, FIRST_ANSWERS_MS, answered.signal)])
      answered.abort()
    }
    const facts = this.monitor.facts()
    const present = new Set(facts.servers.flatMap((server) => (isAway(server) ? [] : [server.serverId])))
    const answers = new Map([...this.answers].filter(([server]) => present.has(server)))
    const sessions = new Map([[config.serverId, saves.status.activity()]])
    for (const [server, report] of answers) if (report?.sessions) sessions.set(server, report.sessions)
    return { facts, health: judgeAnswers(facts, answers), sessions }
  }

  private async ask(): Promise<void> {
    const { config, environment } = this.core
    await askServers(this.core, this.monitor.facts(), true).then(
      (answers) => {
        this.answers = answers
      },
      (error: unknown) =>
        config.logger.warn({ error }, 'the other servers could not be asked for their health'),
    )
    this.answeredMs = environment.clock.monotonicMs()
    this.asking = undefined
  }
}
