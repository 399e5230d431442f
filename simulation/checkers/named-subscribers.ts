import { coreOf } from '../../src/node/internals.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

const NAME = 'bookkeeper'
const HANDLING_MS = 200
/** How long events are kept when a run does not say. */
const DEFAULT_KEPT_MS = 60 * 60 * 1000
/** Those that publish events. Elsewhere a listener would only take time. */
const WORKLOADS: ReadonlySet<string> = new Set(['mixed', 'events'])

/** What one server has handled since its name is in its journal, in whatever process. */
interface Account {
  readonly sinceUs: number
  readonly handled: Set<string>
  hasMissed: boolean
  /** Whether it handles an event at present: others may wait behind it. */
  isBusy: boolean
}

/**
 * A subscriber with a name gets every event that is published after it first listened, even if its server stops or crashes
 * (E6).
 */
export function namedSubscribers(run: Run): Checker {
  const accounts = new Map<number, Account>()
  run.onRunning((server, node) => {
    const { generation, number } = server
    if (!WORKLOADS.has(run.options.workload)) return
    const isKnown = coreOf(node)
      .durableState.subscribers.all()
      .some(({ name }) => name === NAME)
    const known = isKnown ? accounts.get(number) : undefined
    const account = known ?? {
      sinceUs: run.nowUs,
      handled: new Set<string>(),
      hasMissed: false,
      isBusy: false,
    }
    account.isBusy = false
    accounts.set(number, account)
    node.events.listen({
      name: NAME,
      types: ['STORAGE_SYNC_FULL'],
      // It takes a while, so that crashes come in between.
      onEvent: ({ entityType, eventId }) =>
        new Promise((resolve) => {
          account.isBusy = true
          run.cluster.after(HANDLING_MS, () => {
            if (server.generation !== generation) return
            run.cluster.within(server, () => {
              if (entityType === 'server') account.hasMissed = true
              account.handled.add(eventId)
              account.isBusy = false
              resolve()
            })
          })
        }),
    })
  })
  const keptUs = (run.options.node.retentionMs ?? DEFAULT_KEPT_MS) * 1_000
  return {
    invariants: ['E6'],
    atEnd() {
      for (const { entry, eventId, origin, publishedUs } of run.published) {
        const isKept = run.nowUs <= publishedUs + keptUs / (1 + run.options.maxClockDrift)
        if (!isKept || !run.ledger.mustStand(entry)) continue
        for (const { name, node, number } of run.cluster.servers) {
          const account = accounts.get(number)
          if (node === undefined || account === undefined || account.hasMissed) continue
          if (account.sinceUs > publishedUs || account.isBusy) continue
          run.checked('E6')
          if (!account.handled.has(eventId))
            run.fail('E6', `the subscriber of ${name} never handled event ${eventId} of s${origin}`, number)
        }
      }
    },
  }
}
