import * as v from 'valibot'
import type { HealthAnswer } from '../../audit/core/inquiry-messages.js'
import { pause } from '../../base/util/deadline.js'
import type { SaveActivity } from '../../saves/server/save-status.js'
import type { NodeCore } from '../node-core.js'
import { Monitor } from '../status/monitor.js'
import { isAway } from './absences.js'
import { type Advice, adviseStores, adviseUncheckedStores } from './advice.js'
import type { HealthFacts } from './health-facts.js'
import { adviseProtections, type Protections, protectionsOf } from './protections.js'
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

const sessionsSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({
    players: v.number(),
    failing: v.number(),
    failingScopes: v.array(v.string()),
    uncheckedStores: v.optional(v.array(v.string())),
    protections: v.optional(v.record(v.string(), v.boolean())),
  }),
)

/** A finding with the servers that made it. "This server" in its texts means the first of them. */
export interface MeshFinding extends Finding {
  readonly foundOn: readonly string[]
}

export interface Report {
  readonly serverId: string
  readonly findings: readonly Finding[]
  /** Undefined if that part of the answer cannot be read. */
  readonly sessions?: SaveActivity | undefined
  readonly uncheckedStores?: readonly string[] | undefined
  readonly protections?: Protections | undefined
}

/** The answer of each server that was asked, or undefined if it gave none. */
export type Answers = ReadonlyMap<string, Report | undefined>

/** Answers another server's `doctor` with this server's findings. A node that is not served answers too. */
export async function answerDoctor(core: NodeCore, isRoutine: boolean): Promise<HealthAnswer> {
  const served = core.monitor
  const monitor = served ?? new Monitor(core)
  const surveyed = new AbortController()
  try {
    if (!(served && isRoutine))
      await Promise.race([monitor.survey(), pause(core.environment.scheduler, SURVEY_MS, surveyed.signal)])
    const findings = judge(monitor.facts()).findings.slice(0, MAX_FINDINGS_SENT)
    const shorten = (_: string, value: unknown) =>
      typeof value === 'string' ? value.slice(0, MAX_TEXT_SENT) : value
    const sessions = {
      ...core.saves.status.activity(),
      protections: protectionsOf(core),
      uncheckedStores: core.saves.admission.comparison.unchecked,
    }
    return { findings: JSON.stringify(findings, shorten), sessions: JSON.stringify(sessions) }
  } finally {
    surveyed.abort()
    if (!served) monitor.stop()
  }
}

/** Measures this server afresh, asks every server that can be reached, and gives one verdict over all of them. */
export async function judgeMesh(
  core: NodeCore,
  monitor: Monitor,
): Promise<{ readonly facts: HealthFacts; readonly health: Health<MeshFinding>; readonly advice: Advice[] }> {
  const [answers] = await Promise.all([askServers(core, monitor.facts(), false), monitor.survey()])
  const facts = monitor.facts()
  const protections = new Map([[core.config.serverId, protectionsOf(core)]])
  for (const [server, report] of answers) if (report?.protections) protections.set(server, report.protections)
  const { admission, stores } = core.saves
  const unchecked = [
    admission.comparison.unchecked,
    ...[...answers].map(([, report]) => report?.uncheckedStores ?? []),
  ].flat()
  const advice = [
    ...adviseStores(stores.groupsOfPlayers()),
    ...adviseUncheckedStores(stores.list(), [...new Set(unchecked)]),
    ...adviseProtections(protections),
  ]
  return { facts, health: judgeAnswers(facts, answers), advice }
}

export async function askServers(core: NodeCore, facts: HealthFacts, isRoutine: boolean): Promise<Answers> {
  // The check `members` reports the absent servers.
  const asked = facts.servers.filter((server) => !server.self && !isAway(server))
  const answers = await Promise.all(asked.map(({ serverId }) => askServer(core, serverId, isRoutine)))
  return new Map(asked.map(({ serverId }, index) => [serverId, answers[index]]))
}

/** Gives one verdict over this server's facts and the answers of the others. */
export function judgeAnswers(facts: HealthFacts, answers: Answers): Health<MeshFinding> {
  const silent = [...answers].flatMap(([serverId, report]) => (report ? [] : [unanswered(serverId)]))
  const own = { serverId: facts.status.serverId, findings: [...judge(facts).findings, ...silent] }
  return healthOf(mergeReports([own, ...[...answers.values()].flatMap((report) => report ?? [])]))
}

async function askServer(
  { auditor }: NodeCore,
  serverId: string,
  isRoutine: boolean,
): Promise<Report | undefined> {
  const reply = await auditor.reportRequests.ask(
    serverId,
    { type: 'health', isRoutine },
    { timeoutMs: ANSWER_TIMEOUT_MS },
  )
  const answer = v.safeParse(answerSchema, reply?.findings)
  if (!answer.success) return undefined
  const sessions = v.safeParse(sessionsSchema, reply?.sessions)
  if (!sessions.success) return { serverId, findings: answer.output }
  const { protections, uncheckedStores, ...activity } = sessions.output
  return { serverId, findings: answer.output, sessions: activity, protections, uncheckedStores }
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
