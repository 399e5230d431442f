import type { RunReport } from '../../audit/core/inquiry-messages.js'
import type { NodeCore } from '../node-core.js'
import { membersOf } from './member-status.js'

/** A server of 0.10.0 never answers, and must not hold a page up for longer. */
const ANSWER_MS = 1_500

/** Runs some of the container transfers of a server. */
export interface ContainerRunner {
  progressOf(
    transferId: string,
  ): { readonly state: string; readonly moved: bigint; readonly error?: unknown } | undefined
}

/** A server that could not say what it runs. */
export interface UnheardServer {
  readonly serverId: string
  /** Its status as a member, or 'silent' if it is alive and has not answered. */
  readonly status: string
}

export interface Runs {
  /** A container that two games have attached has two. */
  readonly runs: readonly (RunReport & { readonly serverId: string })[]
  readonly unheard: readonly UnheardServer[]
}

/** How those of the transfers and container transfers fare that this server runs. */
export function reportRuns(core: NodeCore, ids: readonly string[]): RunReport[] {
  const runners: ContainerRunner[] = [core.transfers, ...core.containerRunners]
  return ids.flatMap((transferId) => {
    const progress = runners.map((runner) => runner.progressOf(transferId)).find(Boolean)
    if (!progress) return []
    const { error, moved, state } = progress
    const cause =
      error instanceof Error ? error.message : 'its container has thrown something that is no Error'
    return { transferId, state, moved, error: error === undefined ? undefined : cause }
  })
}

/** Asks those servers how the transfers fare, or else all members, since any game may have attached a container. */
export async function askForRuns(
  core: NodeCore,
  ids: readonly string[],
  servers?: ReadonlySet<string>,
): Promise<Runs> {
  const members = membersOf(core).filter(
    ({ serverId }) => servers?.has(serverId) ?? !core.view.hasDeparted(serverId),
  )
  const runs: Runs['runs'][number][] = []
  const unheard: UnheardServer[] = []
  const ask = async (serverId: string) => {
    if (serverId === core.config.serverId) return reportRuns(core, ids)
    if (!core.gossip.linkTo(serverId)) return undefined
    const inquiry = { type: 'transfers', ids } as const
    return (await core.auditor.reportRequests.ask(serverId, inquiry, { timeoutMs: ANSWER_MS }))?.runs
  }
  const answers = ids.length === 0 ? [] : await Promise.all(members.map(({ serverId }) => ask(serverId)))
  for (const [place, reports] of answers.entries()) {
    const { serverId, status } = members[place]!
    if (reports) runs.push(...reports.map((report) => ({ ...report, serverId })))
    else unheard.push({ serverId, status: status === 'alive' ? 'silent' : status })
  }
  return { runs, unheard }
}
