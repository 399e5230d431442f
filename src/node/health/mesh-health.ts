import * as v from 'valibot'
import { pause } from '../../base/util/deadline.js'
import { isBefore } from '../../version.js'
import type { NodeCore } from '../node-core.js'
import { Monitor } from '../status/monitor.js'
import { isAway } from './absences.js'
import type { HealthFacts } from './health-facts.js'
import { type Finding, type Health, healthOf, judge } from './verdict.js'

/** How long a server that was asked waits for a fresh survey, before it answers with the previous one. */
const SURVEY_MS = 2_000
const ANSWER_TIMEOUT_MS = 3 * SURVEY_MS
/** An answer holds the worst findings, up to this many. */
const MAX_FINDINGS_SENT = 64
const MAX_TEXT_SENT = 2_000

const answerSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.array(
    v.object({
      check: v.string(),
      severity: v.picklist(['warning', 'failure']),
      message: v.string(),
      remedy: v.string(),
      topic: v.exactOptional(v.string()),
    }),
  ),
)

/** A finding with the servers that made it. "This server" in its texts means the first of them. */
export interface MeshFinding extends Finding {
  readonly foundOn: readonly string[]
}

interface Report {
  readonly serverId: string
  readonly findings: readonly Finding[]
}

/** Answers another server's `doctor` with this server's findings, as JSON. A node that is not served answers too. */
export async function answerDoctor(core: NodeCore): Promise<string> {
  const served = core.monitor
  const monitor = served ?? new Monitor(core)
  const surveyed = new AbortController()
  try {
    await Promise.race([monitor.survey(), pause(core.environment.scheduler, SURVEY_MS, surveyed.signal)])
    const findings = judge(monitor.facts()).findings.slice(0, MAX_FINDINGS_SENT)
    return JSON.stringify(findings, (_, value) =>
      typeof value === 'string' ? value.slice(0, MAX_TEXT_SENT) : value,
    )
  } finally {
    surveyed.abort()
    if (!served) monitor.stop()
  }
}

/** Measures this server afresh, asks every server that can be reached, and gives one verdict over all of them. */
export async function judgeMesh(
  core: NodeCore,
  monitor: Monitor,
): Promise<{ readonly facts: HealthFacts; readonly health: Health<MeshFinding> }> {
  // The check `members` reports the absent servers, and `versions` those that do not know the question.
  const asked = monitor
    .facts()
    .servers.filter((server) => !server.self && !isAway(server) && !isBefore(server.version, '0.3.0'))
  const [answers] = await Promise.all([
    Promise.all(asked.map(({ serverId }) => askServer(core, serverId))),
    monitor.survey(),
  ])
  const facts = monitor.facts()
  const silent = asked.filter((_, index) => answers[index] === undefined)
  const own = [...judge(facts).findings, ...silent.map(({ serverId }) => unanswered(serverId))]
  const reports = [
    { serverId: core.config.serverId, findings: own },
    ...answers.flatMap((each) => each ?? []),
  ]
  return { facts, health: healthOf(mergeReports(reports)) }
}

async function askServer({ auditor }: NodeCore, serverId: string): Promise<Report | undefined> {
  const reply = await auditor.reportRequests.ask(
    serverId,
    { type: 'health' },
    { timeoutMs: ANSWER_TIMEOUT_MS },
  )
  const answer = v.safeParse(answerSchema, reply?.findings)
  return answer.success ? { serverId, findings: answer.output } : undefined
}

function unanswered(server: string): Finding {
  return {
    check: 'members',
    severity: 'warning',
    message: `${server} did not answer, so its own health is unknown`,
    remedy: `Check whether the process of ${server} is frozen or overloaded, and run \`silo-mesh doctor\` there.`,
    topic: server,
  }
}

/** States once what several servers have found, in the words of the first. */
function mergeReports(reports: readonly Report[]): MeshFinding[] {
  const merged: (Finding & { foundOn: string[] })[] = []
  const byTopic = new Map<string, string[]>()
  for (const { findings, serverId } of reports)
    for (const finding of findings) {
      const key = JSON.stringify([finding.check, finding.severity, finding.topic ?? finding.message])
      const earlier = byTopic.get(key)
      if (earlier && earlier[0] !== serverId) {
        if (!earlier.includes(serverId)) earlier.push(serverId)
        continue
      }
      const foundOn = [serverId]
      merged.push({ ...finding, foundOn })
      byTopic.set(key, earlier ?? foundOn)
    }
  return merged
}
