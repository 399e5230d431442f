import type { Given } from './api.js'

type Unheard = Given<'transfers_page'>['unheard']
type Transfer = Given<'transfers_page'>['transfers'][number]
type ContainerTransfer = Given<'container_transfers_page'>['transfers'][number]
type Run = Omit<ContainerTransfer['runs'][number], 'moved' | 'server_id'>

export interface Described {
  readonly text: string
  readonly tone: 'dim' | 'failure' | 'healthy' | 'warning'
}

const STATES: Readonly<Record<string, Described>> = {
  moving: { text: 'running', tone: 'healthy' },
  idle: { text: 'idle: the source has nothing that it may move', tone: 'dim' },
  'at-level': { text: 'idle: the container is at the level that it is to keep', tone: 'dim' },
  held: { text: 'paused: its server lets nothing move for the moment', tone: 'warning' },
  unvisited: {
    text: 'paused: its game has ceased to run it, as after an unload or a crash',
    tone: 'warning',
  },
  circling: { text: 'slowed: other transfers bring its items back', tone: 'warning' },
  disabled: { text: 'disabled', tone: 'dim' },
  'waiting-for-rights': {
    text: 'blocked: other servers or machines hold the rights to the items',
    tone: 'warning',
  },
  'target-full': { text: 'blocked: the target is full', tone: 'warning' },
  'left-to-application': { text: 'left to the game: its server has runTransfers off', tone: 'dim' },
  'same-storage': { text: 'blocked: both anchors open the same storage', tone: 'warning' },
  'no-anchor': { text: 'blocked: an anchor is gone', tone: 'failure' },
  'no-host': {
    text: "blocked: its server does not host a storage's world, or reaches no host",
    tone: 'failure',
  },
  failed: { text: 'failed', tone: 'failure' },
}

const OUTAGES = {
  'no-majority': 'there is no majority',
  'no-backend': 'the backend is away',
} as const

const ABSENCES: Readonly<Record<string, string>> = {
  dead: 'is dead',
  left: 'is stopped',
  unknown: 'has not been heard from',
}

const SERVERS_NAMED = 5

export function describeTransfer(transfer: Transfer, unheard: Unheard): Described {
  const { enabled, outage, owner, state, unhosted_world: world } = transfer
  if (!enabled) return describeRun({ state: 'disabled' })
  if (world !== undefined && (state === null || state === 'no-host')) return describeUnhosted(world)
  if (state !== null) return describeRun({ ...transfer, state })
  const absent = unheard.find(({ server_id }) => server_id === owner)
  // Behind a split it may still be running, so only what this server knows is said of it.
  if (absent) {
    const heir = outage ? `, and no other can take it over while ${OUTAGES[outage]}` : ''
    return { text: `its server ${describeAbsence(absent)}${heir}`, tone: 'failure' }
  }
  if (outage) return { text: `stopped: ${OUTAGES[outage]}`, tone: 'failure' }
  if (owner === null) return { text: 'waits for a server to take it over', tone: 'warning' }
  return { text: `${owner} has yet to begin it`, tone: 'dim' }
}

/** One state for each server whose game runs the container, or else one that says why there is none. */
export function describeContainer(transfer: ContainerTransfer, unheard: Unheard): Described[] {
  const { anchor, enabled, runs, unhosted_world: world } = transfer
  if (!enabled) return [describeRun({ state: 'disabled' })]
  if (anchor === null) return [describeRun({ state: 'no-anchor' })]
  if (world !== null && runs.every(({ state }) => state === 'no-host')) return [describeUnhosted(world)]
  if (runs.length === 0) return [describeUnattached(unheard)]
  return runs.map((run) =>
    run.state === 'no-host'
      ? { text: `blocked: ${run.server_id} does not host the world ${anchor.world}`, tone: 'failure' }
      : describeRun(run),
  )
}

function describeRun({ error, is_at_level: isAtLevel, rights_holders: holders, state }: Run): Described {
  if (isAtLevel) return { text: 'idle: the storage is down to the stock that stays there', tone: 'dim' }
  if (holders?.length) return describeHolders(holders)
  const { text, tone } = STATES[state] ?? { text: state, tone: 'warning' }
  return { text: error ? `${text}: ${error}` : text, tone }
}

function describeHolders(holders: Unheard): Described {
  const absent = holders.filter(({ status }) => status !== 'alive')
  const named =
    absent.length > 0
      ? absent.map(({ server_id: server, status }) => `${server}, which ${absenceOf(status)}`).join(', and ')
      : holders.map(({ server_id }) => server_id).join(', ')
  return {
    text: `blocked: the rights to the items are with ${named}`,
    tone: absent.length > 0 ? 'failure' : 'warning',
  }
}

function describeUnhosted(world: string): Described {
  return { text: `blocked: no host of the world ${world} can be reached`, tone: 'failure' }
}

/** Nobody records where a container is attached, so it may be on any server that could not be asked, except one that has stopped. */
function describeUnattached(unheard: Unheard): Described {
  const named = unheard.slice(0, SERVERS_NAMED).map(describeAbsence)
  if (unheard.length > named.length) named.push(`${unheard.length - named.length} more do not answer`)
  const absences = named.length > 0 ? `; ${named.join(', ')}` : ''
  return unheard.every(({ status }) => status === 'left')
    ? { text: `paused: no game has attached its container${absences}`, tone: 'dim' }
    : { text: `attached on no server that answers${absences}`, tone: 'warning' }
}

function describeAbsence({ server_id: server, status }: Unheard[number]): string {
  return `${server} ${absenceOf(status)}`
}

function absenceOf(status: string): string {
  return ABSENCES[status] ?? 'does not answer'
}
