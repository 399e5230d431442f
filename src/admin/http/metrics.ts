import { Counter, Gauge, Registry } from 'prom-client'
import { isAway, isOffDuty } from '../../node/health/absences.js'
import { CHECKS } from '../../node/health/checks.js'
import { DISK_CONDITIONS } from '../../node/health/disk-checks.js'
import type { HealthFacts, PeerFacts } from '../../node/health/health-facts.js'
import { type Health, judge, VERDICTS } from '../../node/health/verdict.js'
import { VERSION } from '../../version.js'
import type { Activity, ServedNode } from '../served-node.js'

type Scrape = HealthFacts &
  Health &
  Activity &
  ReturnType<ServedNode['players']> & { readonly supply: ReturnType<ServedNode['chosenSupply']> }
type Value = number | bigint | boolean | undefined
type Sample = readonly [labels: readonly string[], value: Value]

interface Family {
  readonly help: string
  /** No label has a value that players choose, so the number of series depends on servers and settings alone. */
  readonly labels: readonly string[]
  readonly read: (scrape: Scrape) => readonly Sample[]
}

const single = (help: string, read: (scrape: Scrape) => Value): Family => ({
  help,
  labels: [],
  read: (scrape) => [[[], read(scrape)]],
})

const perPeer = (help: string, read: (peer: PeerFacts) => Value): Family => ({
  help,
  labels: ['peer'],
  read: ({ servers }) => servers.filter(({ self }) => !self).map((peer) => [[peer.serverId], read(peer)]),
})

const seconds = (ms: number | undefined) => (ms === undefined ? undefined : ms / 1000)

/** Every metric by its name without the prefix. A name that ends in `_total` is a counter. */
export const FAMILIES: Readonly<Record<string, Family>> = {
  info: {
    help: 'Always 1. The labels identify the server.',
    labels: ['mesh', 'server', 'version'],
    read: ({ status }) => [[[status.clusterId, status.serverId, VERSION], 1]],
  },
  health: single('The verdict of doctor: 0 healthy, 1 warning, 2 failure.', ({ verdict }) =>
    VERDICTS.indexOf(verdict),
  ),
  check: {
    help: 'The result of each check of doctor: 0 healthy, 1 warning, 2 failure.',
    labels: ['check'],
    read: ({ findings }) =>
      Object.keys(CHECKS).map((name) => [
        [name],
        VERDICTS.indexOf(findings.find(({ check }) => check === name)?.severity ?? 'healthy'),
      ]),
  },
  uptime_seconds: single('Time since the node started.', ({ status }) => seconds(status.uptimeMs)),
  members: single('Servers in the mesh, this one included.', ({ servers }) => servers.length),
  links: single('Open links to other servers.', ({ status }) => status.links),
  peer_up: perPeer('Whether the peer can be reached, directly or through others.', (peer) => !isAway(peer)),
  peer_off_duty: perPeer(
    'Whether the peer is a member that has stopped cleanly and holds no rights.',
    isOffDuty,
  ),
  peer_lag_writes: perPeer(
    'Writes of this server that the peer has not acknowledged.',
    ({ lag }) => lag?.writes,
  ),
  peer_lag_seconds: perPeer('Age of the oldest of those writes.', ({ lag }) => seconds(lag?.ms)),
  peer_clock_offset_seconds: perPeer('How far the clock of the peer is ahead of this one.', (peer) =>
    seconds(peer.clockOffsetMs),
  ),
  peer_unreachable_items: perPeer(
    'Items whose rights the peer holds while it cannot be reached.',
    (peer) => peer.outOfReach,
  ),
  writes_total: {
    help: 'Replicated writes by the server that made them. Changes of one item within a commit count once.',
    labels: ['origin'],
    read: ({ writes }) => writes.map(({ serverId, count }) => [[serverId], count]),
  },
  operations_total: {
    help: 'Operations on this server. Only a server that keeps a ledger counts them.',
    labels: ['type', 'outcome'],
    read: ({ operations }) => operations.map(({ type, outcome, count }) => [[type, outcome], count]),
  },
  transfer_moved_items_total: single(
    'Items that transfers moved on this server.',
    ({ status }) => status.transfers.moved,
  ),
  transfers_owned: single('Transfers that this server runs.', ({ status }) => status.transfers.owned),
  storages: single('Storages on this server, counted in the background.', ({ storages }) => storages),
  items: single('Items in those storages.', ({ items }) => items),
  item_supply: {
    help: 'The total of each item in the setting metric_items, counted in the background.',
    labels: ['item'],
    read: ({ supply }) => supply.map(([item, total]) => [[item], total]),
  },
  cells: single('Cells in memory.', ({ status }) =>
    status.partitions.reduce((sum, { cells }) => sum + cells, 0),
  ),
  withdrawals: {
    help: 'Provisional withdrawals of this server that are unsettled or need attention.',
    labels: ['state'],
    read: ({ withdrawals }) => [
      [['open'], withdrawals.open],
      [['conflict'], withdrawals.conflicts],
      [['compensated'], withdrawals.compensations],
    ],
  },
  oldest_withdrawal_seconds: single('Age of the oldest open withdrawal.', ({ withdrawals }) =>
    seconds(withdrawals.oldestMs),
  ),
  logins_total: {
    help: 'Loads of players and chunks, also through the game API. The outcome is opened, taken-over, the code of an error, other-error for an unusual code, or game-error.',
    labels: ['save', 'outcome'],
    read: ({ logins }) => logins,
  },
  open_sessions: {
    help: 'Players and chunks that are being played on this server, also through the game API.',
    labels: ['save'],
    read: ({ openSessions }) => Object.entries(openSessions).map(([save, count]) => [[save], count]),
  },
  short_takes_total: {
    help: 'Takes of players and named machines that got less than they asked for. The reason is that of the shortfall, or unsaved, rationed or loading.',
    labels: ['taker', 'reason'],
    read: ({ shortTakes }) => shortTakes,
  },
  failing_save_sessions: single(
    'Sessions in this process whose saves do not get stored.',
    ({ saves }) => saves?.failing,
  ),
  oldest_unsaved_move_seconds: single(
    'Age of the oldest move that a session in this process has not saved.',
    ({ saves }) => seconds(saves?.oldestUnsavedMs),
  ),
  duplicates: single(
    'Unresolved operations that took effect more than once.',
    ({ duplicates }) => duplicates,
  ),
  raft_leader: single(
    'Whether this server leads the Raft group.',
    ({ raft }) => raft && raft.role === 'leader',
  ),
  raft_term: single('Term of the Raft group.', ({ raft }) => raft?.term),
  raft_commit_index: single('Last committed entry of the Raft group.', ({ raft }) => raft?.commitIndex),
  backend_up: {
    help: 'Whether the backend answers.',
    labels: ['backend'],
    read: ({ status }) => [
      [['first'], status.backend?.connected],
      [['second'], status.secondBackend?.connected],
    ],
  },
  disk_free_bytes: single('Free space on the disk of the data directory.', ({ disk }) => disk?.freeBytes),
  disk_condition: {
    help: 'Whether the disk of the data directory is well, slow, low, hung, full or failed. The most severe one that applies is 1.',
    labels: ['condition'],
    read: ({ diskHealth }) =>
      DISK_CONDITIONS.map((each) => [[each], diskHealth && diskHealth.condition === each]),
  },
  stepped_aside: single(
    'Whether this server refuses logins and moves because of its disk.',
    ({ diskHealth }) => diskHealth?.isAside,
  ),
  event_loop_delay_seconds: single(
    'Longest delay of the event loop in the last 30 seconds.',
    ({ loopDelayMs }) => seconds(loopDelayMs),
  ),
}

export const METRIC_PREFIX = 'silo_mesh_'

/** Renders the metrics of one node. It has its own registry, so it cannot collide with those of the game. */
export class Metrics {
  private readonly registry = new Registry()
  readonly contentType = this.registry.contentType

  constructor(private readonly served: ServedNode) {}

  render(): Promise<string> {
    const { registry, served } = this
    const facts = served.monitor.facts()
    const scrape = {
      ...facts,
      ...judge(facts),
      ...served.activity(),
      ...served.players(),
      supply: served.chosenSupply(),
    }
    // Starting afresh drops the series of servers that have left, and omits values that are unknown.
    registry.clear()
    for (const [suffix, { help, labels: labelNames, read }] of Object.entries(FAMILIES)) {
      const samples = read(scrape).filter(([, value]) => value !== undefined)
      if (samples.length === 0) continue
      const options = { name: METRIC_PREFIX + suffix, help, labelNames, registers: [registry] }
      if (suffix.endsWith('_total')) {
        const counter = new Counter(options)
        for (const [labels, value] of samples) counter.labels(...labels).inc(Number(value))
      } else {
        const gauge = new Gauge(options)
        for (const [labels, value] of samples) gauge.labels(...labels).set(Number(value))
      }
    }
    return registry.metrics()
  }
}
