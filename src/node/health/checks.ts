import { flagOfScope } from '../../base/model/advised-commands.js'
import { refusedNameRemedy } from '../../base/model/remedies.js'
import { countText } from '../../base/util/count-text.js'
import { firstFew } from '../../base/util/first-few.js'
import { describeSpan } from '../../base/util/span.js'
import type { RetirementStatus } from '../../mesh/membership/retirements.js'
import { REMEDY_OF_UNREACHED_DATABASE } from '../../saves/core/store-refusals.js'
import { describeSkew, type SettingSkew } from '../config/mesh-settings.js'
import { WORLD_FILES } from '../lifecycle/lost-worlds.js'
import { describeOlder } from '../lifecycle/older-servers.js'
import { AWAITS_MAJORITY } from '../lifecycle/standing-report.js'
import {
  comingRetirement,
  describeRefusal,
  explainAbsence,
  isAway,
  isOffDuty,
  isStopped,
  LONG_ABSENCE_MS,
  refusalsOf,
} from './absences.js'
import { SPARE_VOTES } from './advice.js'
import { checkJournal, checkSpace } from './disk-checks.js'
import type { HealthFacts, PeerFacts } from './health-facts.js'
import { checkHubLoad, checkLedgerCopies } from './large-meshes.js'

const MAX_REMEDIES = 3

/** Where each measurement becomes a finding. docs/internals/operations.md lists them. */
export const THRESHOLDS = {
  lagMs: 10_000,
  /** Beyond this the mesh overrules the server's clock, and merged ledgers are visibly out of order. */
  clockOffsetMs: 2_000,
  loopDelayMs: 1_000,
  openWithdrawalMs: 60_000,
  /** Games that save by hand do so every few minutes. */
  unsavedMoveMs: 1_800_000,
  /** The effect of a shorter absence on garbage collection is of no concern. */
  longAbsenceMs: LONG_ABSENCE_MS,
  /** A member may be off for the night without a finding. */
  offDutyMs: 24 * 3_600_000,
} as const

export interface Problem {
  readonly severity: 'warning' | 'failure'
  readonly message: string
  readonly remedy: string
  /** Findings of one check on the same topic are one problem that several servers see. Default: the message. */
  readonly topic?: string
}

type Check = (facts: HealthFacts) => Iterable<Problem>

const warning = (message: string, remedy: string): Problem => ({ severity: 'warning', message, remedy })
const failure = (message: string, remedy: string): Problem => ({ severity: 'failure', message, remedy })

const about = (topic: string, problem: Problem): Problem => ({ ...problem, topic })

const names = (servers: readonly { serverId: string }[]) => servers.map(({ serverId }) => serverId).join(', ')
const bringBack = (facts: HealthFacts, server: PeerFacts) =>
  explainAbsence(facts, server) ??
  (server.isDisposable ? comingRetirement(server.serverId) : undefined) ??
  `Start ${server.serverId}${server.status === 'left' ? '' : ' or repair the network'}. If it is gone for good, make sure that its process has ended, and run \`silo-mesh members retire ${server.serverId}\`${lostMajorities(facts).voters ? ' once there is a majority again' : ''}.`

/** The remedies for the absent servers for whose reports a reclaim of rights waits. */
function howToGetReports(facts: HealthFacts, absent: readonly PeerFacts[]): string[] {
  const remedies = absent.slice(0, MAX_REMEDIES).map((server) => bringBack(facts, server))
  if (absent.some(isStopped))
    remedies.push(
      'A stopped server is awaited if it alone has some of those writes, or if its stop has left no standing report.',
    )
  return [...new Set(remedies)]
}

/** Saves wait for a recovery even if no item does. Where items do, the check `rights` names the absent servers. */
function* heldUpRecoveries(facts: HealthFacts): Iterable<Problem> {
  const { locked, servers, status } = facts
  const recoveries = [
    ...status.retiring.map((each) => ({ ...each, what: `the retirement of ${each.serverId}` })),
    {
      serverId: status.serverId,
      waitsFor: status.formersWaitFor,
      what: `the recovery of what ${status.serverId} wrote before a restore or a lost disk`,
    },
  ]
  for (const { serverId, waitsFor, what } of recoveries) {
    const absent = servers.filter((server) => isAway(server) && waitsFor.includes(server.serverId))
    if (absent.length === 0 || locked.has(serverId)) continue
    const remedy = howToGetReports(facts, absent).join(' ')
    yield about(`held up ${serverId}`, warning(`${what} waits for ${names(absent)}`, remedy))
  }
}

/** The absent voters and the absent writers, each with the size of their group if it lacks a majority without them. */
function lostMajorities({ raft, servers }: HealthFacts) {
  const lost = (group: readonly { serverId: string }[]) => {
    const absent = servers.filter(
      (server) => isAway(server) && group.some(({ serverId }) => serverId === server.serverId),
    )
    return group.length > 0 && 2 * absent.length >= group.length ? { absent, size: group.length } : undefined
  }
  return {
    voters: lost(raft?.peers.filter(({ voter }) => voter) ?? []),
    writers: lost(servers.filter(({ role }) => role !== 'observer')),
  }
}

/** Whether this server has lost its Raft group and all others have said that they have none, so that waiting brings no leader. */
function isGroupLost({ hasLostGroup, servers, serversWithoutGroup = [] }: HealthFacts): boolean {
  if (!hasLostGroup) return false
  return servers.every(({ self, serverId }) => self || serversWithoutGroup.includes(serverId))
}

const REMEDY_OF_LOST_GROUP =
  'No server has the Raft group, so no leader can be elected. If all run on copies whose originals are gone for good, stop the one with the newest data, run `silo-mesh raft recover --accept-data-loss` on it alone, and start it again.'

function remedyWithoutGroup(facts: HealthFacts): string {
  return isGroupLost(facts)
    ? REMEDY_OF_LOST_GROUP
    : 'A leader adds this server within seconds of linking. If the group cannot elect one, or every server lacks it, see `silo-mesh raft recover --help`.'
}

/** Says what becomes of the rights that lie with a server which cannot be reached. */
function fateOfRights({ replacements }: HealthFacts, { isDisposable, serverId, status }: PeerFacts): string {
  if (status === 'alive')
    return 'It runs, but no link or route leads to it. Check the links of the servers in between.'
  if (replacements?.has(serverId))
    return `${serverId} has returned without its data directory. The rights come back with that directory, or once its former self is retired.`
  return `The rights return with ${serverId}${isDisposable ? ', or pass to another server once the mesh has retired it' : ''}.`
}

/** Says what the rights of a retired server wait for. A server that runs is never said to be out of reach. */
function progressOf({ phase, waitsFor }: RetirementStatus, { servers }: HealthFacts): string {
  const absent = waitsFor.filter((name) => !servers.some((each) => each.serverId === name && !isAway(each)))
  if (absent.length > 0)
    return `They begin to pass to another server once ${absent.join(', ')} can be reached.`
  const awaited = waitsFor.join(', ')
  if (phase === 'fenced')
    return `They begin to pass to another server after the reports of ${awaited || 'all servers'}, which need a majority of the Raft group.`
  return `They are passing to ${awaited || 'another server'}. If that server has just been restored or copied, or has returned with only its keys, this takes formerGraceMs, by default an hour.`
}

const CORRECT_SKEW = 'Correct the setting on the servers that differ, and restart them.'
const SKEW_REMEDIES: Partial<Record<SettingSkew['name'], string>> = {
  itemNamespace: `${CORRECT_SKEW} Then merge the items that were stored under the wrong ids with \`silo-mesh storage rename-item <from> <to>\`.`,
  itemScales: `${CORRECT_SKEW} Then check the amounts that they have written in \`silo-mesh ledger --all\`.`,
}

/** Every check by its name, which is also a label of the metrics. The order is that of the findings. */
export const CHECKS = {
  journal: checkJournal,

  *packs({ packFaults }) {
    for (const { fault, file } of packFaults) {
      if (fault === 'deleted')
        yield failure(
          `${file} has been deleted or cut short, and this server cannot start without it`,
          'Do not stop the server. It still has the file open, and is writing a new one. If this finding stays, check its log and run `silo-mesh storage export`.',
        )
      else if (fault === 'damaged')
        yield failure(
          `some storages cannot be read on this server, because ${file} is damaged`,
          'Let the peers catch up, and see STORAGE_DAMAGED in docs/operations/monitoring.md. Keep your older backups.',
        )
      else
        yield warning(
          `${file} is damaged, but nothing is lost`,
          'The server is rewriting it. Check the disk.',
        )
    }
  },

  *identity({ hasLoaded = false, status, writesRefused }) {
    if (status.nameRefused !== undefined)
      yield failure(
        `the name of this server is refused by ${status.nameRefused}`,
        `If this process was started by mistake, stop it. If it is the original, stop its clone. ${refusedNameRemedy(status.serverId, hasLoaded)}. The name of a lost disposable server becomes free by itself.`,
      )
    if (writesRefused !== undefined)
      yield failure(
        `this server refuses writes: ${writesRefused}`,
        'See "A lost server" in docs/operations/running.md.',
      )
  },

  *links(facts) {
    const { crowdedOut, nameRefused } = facts.status
    if (crowdedOut !== undefined)
      yield failure(crowdedOut, 'See "Large meshes" in docs/operations/running.md.')
    if (facts.blockedByNat?.length)
      yield warning(
        `this server finds ${facts.blockedByNat.join(', ')} in the DHT, but NAT or a firewall keeps them from linking`,
        'With a DHT of your own, give every server all the addresses that its command has printed. Otherwise both routers may change their ports: forward a TCP port to one of the two servers, and set its `listen` and `advertise`.',
      )
    // A refusal that costs the majority is the cause of that failure, and has to be listed before it.
    const { voters, writers } = lostMajorities(facts)
    for (const refusal of refusalsOf(facts)) {
      if (refusal.reason === 'name-in-use' && nameRefused !== undefined) continue
      // The check `versions` names these.
      const refused = refusal.member?.serverId ?? refusal.serverId
      if (
        refusal.reason === 'unsupported-version' &&
        facts.olderServers?.some(({ serverId }) => serverId === refused)
      )
        continue
      const { message, remedy } = describeRefusal(refusal, facts)
      yield (voters || writers || refusal.reason === 'other-restore' ? failure : warning)(message, remedy)
    }
  },

  *majority(facts) {
    const { voters, writers } = lostMajorities(facts)
    const lost = voters ?? writers
    if (!lost) return
    const { absent, size } = lost
    // A game that asks for QUORUM learns of this from its own calls, and the usual calls do not depend on it.
    if (
      !voters &&
      !lostMajorities({ ...facts, servers: facts.servers.filter((each) => !isOffDuty(each)) }).writers
    )
      return
    const refused = [
      ...(voters ? ['transfers between anchors stop', 'anchors and locks cannot change'] : []),
      ...(writers ? ['no write reaches QUORUM'] : []),
    ]
    const explained = absent
      .map((server) => explainAbsence(facts, server))
      .find((remedy) => remedy !== undefined)
    yield failure(
      `no majority: ${size - absent.length} of ${size} ${voters ? 'voters' : 'servers'} can be reached, so ${refused.join(', and ')}`,
      `${explained ?? `Bring back ${names(absent)}.`} Deposits continue meanwhile. So do withdrawals, except of older items on a server that has restarted alone.` +
        (explained
          ? ''
          : ` If they are gone for good, see ${voters ? '`silo-mesh raft recover --help`' : '`silo-mesh members retire --help`'}.`) +
        (voters && !explained && absent.some(isStopped) ? ` ${SPARE_VOTES}` : ''),
    )
  },

  *strong_group(facts) {
    const { foundingRemedy, raft, servers, status } = facts
    if (status.strongStopped !== undefined)
      yield failure(
        `this server's member of the Raft group has stopped: ${status.strongStopped}`,
        'Keep the log, restart the server, and report it.',
      )
    else if (status.strongProblem !== undefined)
      yield warning(
        status.strongProblem,
        raft?.groupId !== ''
          ? 'See `silo-mesh raft peers` and `silo-mesh home show`.'
          : servers.some(isAway)
            ? 'Bring back the absent servers, which may have the group. Its leader then adds this server.'
            : (foundingRemedy ?? remedyWithoutGroup(facts)),
      )
    else if (raft && raft.peers.length > 0 && raft.leader === undefined) {
      const voters = raft.peers.filter(({ voter }) => voter)
      // A server that runs as another replica never votes as its former one again.
      const lost = voters.filter(({ replica, serverId }) =>
        servers.some((server) => server.serverId === serverId && !isAway(server) && server.replica > replica),
      )
      yield lost.length > 0 && 2 * lost.length >= voters.length
        ? failure(
            `the Raft group cannot elect a leader, because ${names(lost)} lost their votes in a restore or with a disk`,
            'Stop one server that still has the group, run `silo-mesh raft recover --accept-data-loss` on it alone, and start it again.',
          )
        : warning(
            'the Raft group has no leader',
            'An election takes a few seconds once a majority is linked. `silo-mesh members` shows who is missing.',
          )
    }
  },

  *backend({ status }) {
    for (const relay of [status.backend, status.secondBackend]) {
      if (!relay || relay.connected) continue
      const isNeeded = Boolean(relay.store?.strongKeys) || status.address === ''
      yield (isNeeded ? failure : warning)(
        `the backend ${relay.name} is away: ${relay.problem ?? 'no answer yet'}`,
        'Start the backend or repair the connection. Writes stay in the journal, and are sent when it returns.',
      )
    }
    if (status.swarm?.connected === false)
      yield warning(
        `the DHT is away: ${status.swarm.problem ?? 'no answer yet'}`,
        'Check the DHT nodes and outgoing UDP. Open links keep working.',
      )
  },

  *members(facts) {
    for (const server of facts.servers.filter((each) => isAway(each) && !isOffDuty(each))) {
      const { forMs, keeper, reason, serverId, silentMs = forMs } = server
      const message = `${keeper ? 'the keeper ' : ''}${serverId} has been away for ${describeSpan(silentMs)}: ${reason}`
      yield about(serverId, warning(message, bringBack(facts, server)))
    }
  },

  *retirements(facts) {
    const { notDisposed, orphanedWorlds = [], status, unfinishedJournals = [], worldFiles = [] } = facts
    for (const { kind, path } of worldFiles)
      yield warning(`${WORLD_FILES[kind].finding} in ${path}`, WORLD_FILES[kind].remedy)
    for (const { message, remedy } of unfinishedJournals) yield warning(message, remedy)
    for (const world of orphanedWorlds)
      yield failure(
        `only disposable servers host ${world}, so its items can be lost, and no save is stored here once it is used`,
        `Run \`silo-mesh world add ${world}\` on a lasting server.`,
      )
    if (notDisposed !== undefined)
      yield warning(
        `this server is disposable, but will not be retired by itself, because ${notDisposed}`,
        'Until that has changed, run `silo-mesh members retire <server>` for each server that is lost.',
      )
    for (const { problem, serverId } of status.retiring) {
      if (problem === undefined) continue
      const remedy =
        'This server tries again every few seconds. If that names no remedy, check that a majority of the voters can be reached.'
      yield about(`retiring ${serverId}`, warning(`in the retirement of ${serverId}, ${problem}`, remedy))
    }
    yield* heldUpRecoveries(facts)
  },

  *replication(facts) {
    const { awaitsMajority, servers, status } = facts
    const waiting = servers.filter((server) => server.mayHaveReport && !isAway(server))
    const isRefused = refusalsOf(facts).length > 0
    if (awaitsMajority && isGroupLost(facts)) yield warning(AWAITS_MAJORITY, REMEDY_OF_LOST_GROUP)
    else if (awaitsMajority)
      yield warning(
        AWAITS_MAJORITY,
        isRefused
          ? 'Mend the refused link, and start the voters.'
          : 'This takes a few seconds. If it persists, start the voters or repair the network. If most of them are gone for good, see `silo-mesh raft recover --help`.',
      )
    else if (status.standing === 'loading' && waiting.length > 0)
      yield warning(
        `this server cannot catch up while ${names(waiting)} waits for a majority of the Raft group, after a clean stop`,
        'Start the voters or repair the network. If most of them are gone for good, stop that server, and see `silo-mesh raft recover --help`.',
      )
    else if (status.numberingHeld || status.standing !== 'ready')
      yield warning(
        'this server has not caught up with its peers since it started, so its writes are not replicated yet',
        isRefused
          ? 'Mend the refused link, which may be all that keeps it from its peers.'
          : 'This takes a few seconds. If it persists, start a peer or check `peers` in the configuration.',
      )
  },

  *lag({ replacements, servers }) {
    for (const server of servers) {
      const { lag, serverId } = server
      if (!lag || lag.ms < THRESHOLDS.lagMs || isOffDuty(server)) continue
      // A server that has returned empty lacks everything, and the check `links` says what admits it.
      if (replacements?.has(serverId) && isAway(server)) continue
      const message = `${serverId} lacks ${countText(lag.writes)} writes of this server, the oldest ${describeSpan(lag.ms)} old`
      const remedy = isAway(server)
        ? `It catches up when it returns${server.isDisposable ? ', unless the mesh retires it first' : ''}.`
        : `Check the disk, the load and the network of ${serverId}.`
      yield about(serverId, warning(message, remedy))
    }
  },

  *rights(facts) {
    const { locked, servers, status } = facts
    for (const server of servers) {
      const { outOfReach, self, serverId } = server
      if (self || outOfReach === 0n) continue
      const message = `${countText(outOfReach)} items are out of reach, because ${serverId} holds the rights and cannot be reached`
      yield about(serverId, warning(message, fateOfRights(facts, server)))
    }
    for (const [serverId, items] of locked) {
      const retiring = status.retiring.find((each) => each.serverId === serverId)
      const message = `${countText(items)} items are out of reach, because their rights lie with ${serverId} ${retiring ? 'from before its retirement' : 'as it was before a restore, a lost disk or its departure'}`
      const remedy = retiring
        ? progressOf(retiring, facts)
        : `${serverId} begins to claim them once it reaches every server, unless its data directory is a copy.`
      const waitsFor = retiring?.waitsFor ?? (serverId === status.serverId ? status.formersWaitFor : [])
      const awaited = servers.filter((server) => isAway(server) && waitsFor.includes(server.serverId))
      yield about(
        `locked ${serverId}`,
        warning(message, [remedy, ...howToGetReports(facts, awaited)].join(' ')),
      )
    }
    if (status.writtenElsewhere.length > 0)
      yield warning(
        'this data directory is a copy, and the items of the original are out of reach',
        'If the original is gone for good, run `silo-mesh reclaim`.',
      )
  },

  *withdrawals({ withdrawals: { compensations, conflicts, oldestMs, open } }) {
    if (oldestMs >= THRESHOLDS.openWithdrawalMs)
      yield warning(
        `${countText(open)} provisional withdrawals are unsettled, the oldest for ${describeSpan(oldestMs)}`,
        'They settle when the servers that hold the rights are linked again.',
      )
    if (conflicts > 0)
      yield warning(
        `${countText(conflicts)} withdrawals wait for a decision`,
        'Run `silo-mesh conflict list`.',
      )
    if (compensations > 0)
      yield warning(
        `${countText(compensations)} withdrawals were taken back, and nobody has confirmed that the players returned the items`,
        'Run `silo-mesh compensation list`.',
      )
  },

  *saves({
    chunksBesideRestored,
    diskHealth,
    failingLoads = [],
    lockedInsertions = [],
    refusedStores = [],
    saves,
    strandedSaves,
    unreachedDatabase,
  }) {
    const isDiskSick = diskHealth?.problem !== undefined && diskHealth.condition !== 'low'
    const repair = `Repair what the error names${isDiskSick ? '' : ', which is usually the store of the saves'}.`
    if (unreachedDatabase?.problem) yield failure(unreachedDatabase.problem, REMEDY_OF_UNREACHED_DATABASE)
    // A later outage is no failure, or `/readyz` would take every server out at once.
    else for (const problem of failingLoads) yield warning(problem, repair)
    if (lockedInsertions.length > 0) {
      const { cause, scope } = lockedInsertions[0]!
      const others =
        lockedInsertions.length > 1 ? `, one of ${countText(lockedInsertions.length)} such saves` : ''
      yield warning(
        `nobody can take the unsaved insertions of ${scope}${others}, because that save cannot be loaded: ${cause}`,
        isDiskSick
          ? 'Repair the disk. The server then undoes those insertions.'
          : `They are freed once a game has loaded that save, so repair what prevents that, or wait for the player's next login. Otherwise \`silo-mesh saves settle ${flagOfScope(scope)}\` frees the items, which may double them.`,
      )
    }
    if (strandedSaves) {
      const { remedy, scopes } = strandedSaves
      yield warning(
        `the saves of ${firstFew(scopes)} may lack moves, and no game is known to have them open, so no backup with saves is consistent`,
        `${remedy}. If a save is gone for good, \`silo-mesh saves settle ${flagOfScope(scopes[0]!)}\` makes its moves final. It does not let a refused save load, which \`saves accept\` does.`,
      )
    }
    if (chunksBesideRestored)
      yield warning(
        `this server keeps chunks in ${chunksBesideRestored}, where they begin empty, and no server has opened a store of chunks that the restore has brought back`,
        'Point this server at the restored saves. If they are no longer needed, find them with `silo-mesh saves stores`, and run `silo-mesh saves forget-store <id>`.',
      )
    for (const { message, remedy } of refusedStores) yield failure(message, remedy)
    if (saves?.outdated)
      yield warning(
        saves.outdated,
        'Find out what brought the older save back, such as a restore or a plugin that syncs inventories, and put the newest one in its place. A save that was reset on purpose needs nothing. `silo-mesh saves accept --player <id>` lets a refused one load as it is, and `--world <id>` does so for a chest. A report of doubled or lost items stays until `silo-mesh saves dismiss`.',
      )
    if (saves?.doubled)
      yield warning(
        saves.doubled,
        'Run the commands that a report names, each only once. If it names none, take doubled items back and give lost ones again, as with `storage withdraw` and `storage deposit`, and find out why the save is behind. `silo-mesh saves dismiss` then lists all such reports, and ends this finding.',
      )
    if (!saves?.worst) return
    const { problem, scope, unsavedMs } = saves.worst
    const oldest = `the oldest unsaved move of ${scope} was made ${describeSpan(unsavedMs)} ago`
    if (problem !== undefined)
      yield warning(
        `${countText(saves.failing)} of ${countText(saves.sessions)} sessions cannot save; ${unsavedMs > 0 ? oldest : `one is ${scope}`}, and ${problem}`,
        `${repair} The sessions then save again, whereas a restart loses what is unsaved.`,
      )
    else if (unsavedMs >= THRESHOLDS.unsavedMoveMs)
      yield warning(
        `${oldest}, and a crash would undo it`,
        'Let the plugin set `autosaveMs`, or call `session.save()` more often. A game whose engine saves has to report its autosaves, or nobody else gets its deposits. The Java client of 0.10.0 reports none, so upgrade it.',
      )
  },

  *duplicates({ duplicates }) {
    if (duplicates > 0)
      yield warning(
        `${countText(duplicates)} operations took effect more than once`,
        'Run `silo-mesh duplicate list`, which shows each and says how to resolve it.',
      )
  },

  *garbage_collection(facts) {
    const { servers, status } = facts
    const awaited = new Set([
      ...status.freeingWaitsFor,
      ...status.formersWaitFor,
      ...status.retiring.flatMap(({ waitsFor }) => waitsFor),
    ])
    for (const server of servers.filter(isAway)) {
      const { forMs, serverId } = server
      const allowedMs = isOffDuty(server) ? THRESHOLDS.offDutyMs : THRESHOLDS.longAbsenceMs
      if (!awaited.has(serverId) || forMs < allowedMs) continue
      const message = `${serverId} has been away for ${describeSpan(forMs)} and holds up garbage collection, so memory grows`
      yield about(serverId, warning(message, bringBack(facts, server)))
    }
  },

  // The banner shows only the first finding, so an absent server and its items come before this.
  *settings({ settingSkews, warnings }) {
    for (const skew of settingSkews)
      yield warning(describeSkew(skew), SKEW_REMEDIES[skew.name] ?? CORRECT_SKEW)
    for (const text of warnings) yield warning(text, 'Correct the setting, and restart this server.')
  },

  *clocks({ servers }) {
    for (const { clockOffsetMs = 0, serverId } of servers) {
      if (Math.abs(clockOffsetMs) < THRESHOLDS.clockOffsetMs) continue
      const message = `the clock of ${serverId} is ${describeSpan(Math.abs(clockOffsetMs))} ${clockOffsetMs > 0 ? 'ahead of' : 'behind'} this server's`
      // The server with the wrong clock sees all others as wrong, which is the same problem.
      yield about(
        'clocks',
        warning(message, 'Run NTP on both machines. Items are safe, but the times in ledgers are wrong.'),
      )
    }
  },

  *versions({ olderServers = [], servers }) {
    for (const older of olderServers)
      yield about(
        `older ${older.serverId}`,
        failure(
          describeOlder(older),
          `Upgrade ${older.serverId}, or stop it. Its items are kept, but no upgraded server finishes its start meanwhile.`,
        ),
      )
    const versions = [...new Set(servers.map(({ version }) => version))].sort()
    const users = (version: string) => names(servers.filter((server) => server.version === version))
    if (versions.length > 1)
      yield warning(
        `the servers run different versions: ${versions.map((version) => `${version} on ${users(version)}`).join('; ')}`,
        'Finish the upgrade, one server at a time.',
      )
  },

  disk: checkSpace,

  *event_loop({ loopDelayMs }) {
    if (loopDelayMs >= THRESHOLDS.loopDelayMs)
      yield warning(
        `the event loop was recently blocked for ${loopDelayMs} ms`,
        'Profile the process, or give it more CPU. Peers suspect a server that pauses for longer than `acceptable_pause_ms`.',
      )
  },

  hub_load: checkHubLoad,

  ledger_copies: checkLedgerCopies,

  *limits({ status }) {
    for (const { most, used, what } of status.nearlyFull)
      yield (used >= most ? failure : warning)(
        `${used} of at most ${most} ${what} are in use`,
        'Remove what is no longer needed, such as retired servers or unused anchors. See docs/reference/limits.md.',
      )
  },
} as const satisfies Record<string, Check>
