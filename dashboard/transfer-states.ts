import type { Given } from './api.js'

type Unheard = Given<'transfers_page'>['unheard']

export interface Described {
  readonly text: string
  readonly tone: 'dim' | 'failure' | 'healthy' | 'warning'
}

const STATES: Readonly<Record<string, Described>> = {
  moving: { text: 'running', tone: 'healthy' },
  idle: { text: 'idle: the source has nothing that it may move', tone: 'dim' },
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

const ABSENCES: Readonly<Record<string, string>> = {
  dead: 'is dead',
  left: 'is stopped',
  unknown: 'has not been heard from',
}

const SERVERS_NAMED = 5

export function describeState(state: string, error?: string | null): Described {
  const { text, tone } = STATES[state] ?? { text: state, tone: 'warning' }
  return { text: error ? `${text}: ${error}` : text, tone }
}

function describeAbsence({ server_id: server, status }: Unheard[number]): string {
  return `${server} ${ABSENCES[status] ?? 'does not answer'}`
}

export function describeTransfer(
  { enabled, owner, state, unhosted_world: world }: Given<'transfers_page'>['transfers'][number],
  unheard: Unheard,
): Described {
  if (!enabled || state !== null) return describeState(enabled ? state! : 'disabled')
  if (world !== undefined) return { text: "no host of its source's world can be reached", tone: 'failure' }
  if (owner === null) return { text: 'waits for a server to take it over', tone: 'warning' }
  const absent = unheard.find(({ server_id }) => server_id === owner)
  return absent
    ? { text: `its server ${describeAbsence(absent)}`, tone: 'failure' }
    : { text: `${owner} has yet to begin it`, tone: 'dim' }
}

/** Nobody records where a container is attached, so it may be on any server that could not be asked. */
export function describeUnattached(unheard: Unheard): Described {
  if (unheard.length === 0) return { text: 'paused: no game has attached its container', tone: 'dim' }
  const named = unheard.slice(0, SERVERS_NAMED).map(describeAbsence)
  if (unheard.length > named.length) named.push(`${unheard.length - named.length} more do not answer`)
  return { text: `attached on no server that answers; ${named.join(', ')}`, tone: 'failure' }
}
