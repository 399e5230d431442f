import { silentLogger } from '../../base/model/logger.js'
import { DEFAULT_TUNING } from '../../base/model/tuning.js'
import { firstFew } from '../../base/util/first-few.js'
import type { NodeCore } from '../node-core.js'
import type { Advice } from './advice.js'

const ofSessions = (option: string, byHand = `\`${option}\``) =>
  [`Pass ${byHand} to the sessions`, `Remove \`${option}\` from \`player.session\``] as const

/** What a server that lacks each optional protection is missing, how it gets it by hand, and how it gets it with `startServer`. */
const OPTIONAL = {
  ledger: [
    'a ledger, so moves there cannot be traced or rolled back',
    'Set `ledger: {}`',
    'Remove `ledger: false`',
  ],
  log: ['a log', 'Pass a `logger`', 'Remove `logger: false`'],
  control: [
    'a control socket, so no command can be run there',
    'Call `serveAdmin`',
    'Remove `control: false`',
  ],
  earlierSaves: [
    'earlier saves, so a player cannot be restored to a time there',
    'Give the store `keepEarlier`',
    "Remove `keepEarlier: false`, or give the game's own store `keepEarlier`",
  ],
  takeOver: [
    'take-over, so a crash there locks its players out',
    ...ofSessions('takeOverAfterMs', '`PLAYER_OPTIONS`'),
  ],
  waitForSilent: [
    'the longer wait for a silent server, so a login there can take a save from a server that only lags',
    ...ofSessions('takeOverSilentAfterMs', '`PLAYER_OPTIONS`'),
  ],
  autosave: [
    'autosaves, so a crash there loses what players have gained since their last save',
    ...ofSessions('autosaveMs', '`PLAYER_OPTIONS`'),
  ],
  unsavedLimit: [
    'a limit on unsaved moves, so players there go on moving items while nothing is saved',
    'Pass `PLAYER_OPTIONS` or `maxUnsavedMs` to the sessions',
    'Turn take-over on, or set `maxUnsavedMs` in `player.session`',
  ],
  onlyMeshStore: [
    'the refusal of foreign stores, so players can be loaded from the wrong database there',
    'Remove `onlyMeshStore: false` from the sessions, or with 0.10.0 pass true',
    'Remove `onlyMeshStore` from `player.session`',
  ],
  identityComponent: [
    'an identity for unique items, so a debt there misses an item whose data has changed',
    "Pass the other servers' `identityComponent` to the sessions",
    "Give `player` the other servers' `identityComponent`",
  ],
  lentSaves: [
    'lent saves, so backups and departures cannot reconcile them',
    'Pass `saves` to `serveAdmin`',
    'Restart the server',
  ],
} as const

const untilUpgraded = (remedy: string) => `Upgrade each such server of 0.10.0. Until then, ${remedy}.`
const withDefaults = untilUpgraded("start it with `silo-mesh/server` and `defaults: '0.10'`")
const withKey = (key: string) =>
  untilUpgraded(`set \`${key}\` in its config.json or silo-mesh.properties, or pass \`defaults: '0.10'\``)

/** What only a server of 0.10.0 lacks without having asked for it, and the remedy. */
const OF_UPGRADE = {
  refuseOutdated: [
    'the refusal of outdated saves, so an older copy of a save can double items there',
    untilUpgraded('give its sessions `refuseOutdated: true`'),
  ],
  refuseMissing: [
    'the refusal of missing saves, so a player whose save is in another store begins anew there',
    untilUpgraded('give its sessions `refuseMissing: true`'),
  ],
  reconcileAtStart: [
    'the reconciliation at a start, so the unsaved moves of a crash there stay open until their saves are loaded',
    untilUpgraded('remove `reconcileAtStart: false`'),
  ],
  rationing: [
    'rationing, so machines may get uneven shares of a scarce item',
    withKey('ration_scarce_items'),
  ],
  outlastDisk: [
    'the care for a sick disk, so a full or hung one there loses play and keeps its rights',
    withKey('outlast_disk'),
  ],
  rounds: [
    'rounds, so each of its moves travels by itself',
    'Set `rounds` to true there. Only a server of 0.10.0 lacks it by default.',
  ],
  spareKeepers: ['the sparing of keepers, so it may choose one as its hub', withKey('spare_keepers')],
  namesakeStaysOut: [
    "the guard against clones, so a refused process of that name takes the original's place at its next restart",
    withKey('namesake_stays_out'),
  ],
  withholding: [
    'the withholding of unsaved insertions, so a player who makes a state unsaveable can double items there',
    'Upgrade each such server of 0.10.0, and its Java client. A client of your own that claims its saves passes `withholdUnsaved` to the game API.',
  ],
  defaultsOf09: [
    'the defaults of 0.9, so unsaved insertions can be doubled there, and restoring a player there gives back what deals gave away',
    withDefaults,
  ],
  defaultsOf010: [
    'the defaults of 0.10, so restoring a player there gives back what was used up, and a sick disk there loses play',
    withDefaults,
  ],
  defaults: [
    'the defaults of 0.8, so emptied counts are deleted there, and a load there takes a chunk that is being played',
    withDefaults,
  ],
} as const

/** Every server of this release has these. It reports them all the same, because `doctor` of either release compares the reports. */
const BUILT_IN = {
  refuseOutdated: true,
  refuseMissing: true,
  reconcileAtStart: true,
  rationing: true,
  namesakeStaysOut: true,
  defaults: true,
  defaultsOf09: true,
  defaultsOf010: true,
} as const

/** The node of a game in another process has no program in which to pass the option. */
const LEDGER_IN_SETTINGS =
  "Set `ledger.max_bytes` in that server's config.json, or in silo-mesh.properties if the jar runs it."

type Name = keyof typeof OPTIONAL | keyof typeof OF_UPGRADE

/** A server that lacks the second is not named for the first as well, since one remedy brings both. */
const COMES_WITH: Partial<Record<Name, Name>> = {
  outlastDisk: 'defaultsOf010',
  rounds: 'defaultsOf010',
  spareKeepers: 'defaultsOf010',
  namesakeStaysOut: 'defaultsOf09',
  withholding: 'defaultsOf09',
}

/** A server that lends its saves counts as having these until a login shows otherwise, because players often log in at only some servers. */
const PRESUMED: ReadonlySet<Name> = new Set(['earlierSaves', 'takeOver'])

/** A protection is absent if it does not apply to the server, or no login has shown it yet. */
export type Protections = { readonly [Each in Name]?: boolean | undefined } & {
  /** Whether `silo-mesh/server` has started the server, which then needs other remedies. */
  readonly isDescribed?: boolean | undefined
}

export function protectionsOf({ config, directory, gossip, monitor, saves }: NodeCore): Protections {
  const lends = saves.reconciler.open !== undefined
  return {
    ...BUILT_IN,
    ledger: config.ledger !== undefined,
    log: config.logger !== silentLogger,
    control: monitor !== undefined,
    outlastDisk: config.dataDir === undefined ? undefined : true,
    rounds: directory.members().size > DEFAULT_TUNING.rounds.aboveMembers ? config.rounds : undefined,
    spareKeepers: gossip.place.tier === 'flat' ? undefined : true,
    withholding: lends || saves.logins.hasOpenedPlayer || saves.remote.lastLoginWithholds,
    ...saves.status.described,
    ...saves.logins.lastLogin,
    lentSaves: lends || (saves.logins.lastLogin && false),
    isDescribed: saves.status.described !== undefined,
  }
}

/** Names what some servers lack and others have. */
export function adviseProtections(servers: ReadonlyMap<string, Protections>): Advice[] {
  const someHave = (name: Name) =>
    [...servers.values()].some((has) => has[name] ?? (PRESUMED.has(name) && has.lentSaves))
  const adviceOn = (name: Name, what: string, remedy: string, isDescribed?: boolean): Advice[] => {
    const wider = COMES_WITH[name]
    const isNamedAnyway = (has: Protections) => wider !== undefined && has[wider] === false && someHave(wider)
    const isOfKind = (has: Protections) =>
      isDescribed === undefined || (has.isDescribed ?? false) === isDescribed
    const lacking = [...servers].flatMap(([server, has]) =>
      has[name] === false && !isNamedAnyway(has) && isOfKind(has) ? [server] : [],
    )
    if (lacking.length === 0 || !someHave(name)) return []
    const message = `unlike other servers, ${firstFew(lacking)} ${lacking.length > 1 ? 'run' : 'runs'} without ${what}`
    return [{ topic: 'protections', message, remedy }]
  }
  const optional = Object.entries(OPTIONAL).flatMap(([name, [what, byHand, inDescription]]) => {
    const inProgram = `${byHand} there, or start the server with \`silo-mesh/server\`.`
    const remedy = name === 'ledger' ? `${LEDGER_IN_SETTINGS} In a Node.js game: ${inProgram}` : inProgram
    return [
      ...adviceOn(name as Name, what, remedy, false),
      ...adviceOn(name as Name, what, `${inDescription} there.`, true),
    ]
  })
  const ofUpgrade = Object.entries(OF_UPGRADE).flatMap(([name, [what, remedy]]) =>
    adviceOn(name as Name, what, remedy),
  )
  return [...optional, ...ofUpgrade]
}
