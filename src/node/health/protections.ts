import { silentLogger } from '../../base/model/logger.js'
import { DEFAULT_TUNING } from '../../base/model/tuning.js'
import { firstFew } from '../../base/util/first-few.js'
import type { NodeCore } from '../node-core.js'
import type { Advice } from './advice.js'

const ofSessions = (option: string, byHand = `\`${option}\``) =>
  [`Pass ${byHand} to the sessions`, `Remove \`${option}\` from \`player.session\``] as const

const ofNodes = (option: string, key: string, defaults: string) =>
  [
    `With version 0.10.0 or later, set \`${key}\` in config.json or silo-mesh.properties. In a Node.js game, pass \`${option}\``,
    `Pass \`defaults: '${defaults}'\` or later, and remove \`${option}: false\``,
  ] as const

/** What a server that lacks each protection is missing, how it gets it by hand, and how it gets it with `startServer`. */
const PROTECTIONS = {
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
  refuseOutdated: [
    'the refusal of outdated saves, so an older copy of a save can double items there',
    ...ofSessions('refuseOutdated', '`PLAYER_OPTIONS`'),
  ],
  refuseMissing: [
    'the refusal of missing saves, so a player whose save is in another store begins anew there',
    ...ofSessions('refuseMissing', '`refuseMissing: true`'),
  ],
  onlyMeshStore: [
    'the refusal of foreign stores, so players can be loaded from the wrong database there',
    ...ofSessions('onlyMeshStore', '`onlyMeshStore: true`'),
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
  reconcileAtStart: [
    'the reconciliation at a start, so the unsaved moves of a crash there stay open until their saves are loaded',
    'Open and close each of `saves.unreconciled()` after a start',
    'Remove `reconcileAtStart: false`',
  ],
  rationing: [
    'rationing, so machines may get uneven shares of a scarce item',
    'With version 0.10.0 or later, set `ration_scarce_items` in config.json or silo-mesh.properties. In a Node.js game, pass `rationScarceItems`',
    "With version 0.10.0 or later, pass `defaults: '0.10'`, and remove `rationScarceItems: false`",
  ],
  outlastDisk: [
    'the care for a sick disk, so a full or hung one there loses play and keeps its rights',
    ...ofNodes('outlastDisk', 'outlast_disk', '0.10'),
  ],
  rounds: ['rounds, so each of its moves travels by itself', ...ofNodes('rounds', 'rounds', '0.10')],
  spareKeepers: [
    'the sparing of keepers, so it may choose one as its hub',
    ...ofNodes('spareKeepers', 'spare_keepers', '0.10'),
  ],
  namesakeStaysOut: [
    "the guard against clones, so a refused process of that name takes the original's place at its next restart",
    ...ofNodes('namesakeStaysOut', 'namesake_stays_out', '0.9'),
  ],
  withholding: [
    'the withholding of unsaved insertions, so a player who makes a state unsaveable can double items there',
    'Pass `withholdUnsaved` to the node, or in Java to the sessions',
    "Pass `defaults: '0.9'` or later, and remove `withholdUnsaved: false`",
  ],
  defaultsOf09: [
    'the defaults of 0.9, so unsaved insertions can be doubled there, and its restores give back what deals gave away',
    'See docs/guide/defaults.md for what to guard against',
    "Pass the other servers' `defaults`",
  ],
  defaultsOf010: [
    'the defaults of 0.10, so its restores give back what players have used up, and a sick disk there loses play',
    'See docs/guide/defaults.md for what to guard against',
    "With version 0.10.0 or later, pass the other servers' `defaults`",
  ],
  defaults: [
    'the better defaults, so emptied counts are deleted there, and a load there takes a chunk that is being played',
    'See docs/guide/defaults.md for what to guard against',
    "Pass the other servers' `defaults`",
  ],
} as const

/** The node of a game in another process has no program in which to pass the option. */
const LEDGER_IN_SETTINGS =
  "Set `ledger.max_bytes` in that server's config.json, or in silo-mesh.properties if the jar runs it."

type Name = keyof typeof PROTECTIONS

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
    ledger: config.ledger !== undefined,
    log: config.logger !== silentLogger,
    control: monitor !== undefined,
    rationing: true,
    outlastDisk: config.dataDir === undefined ? undefined : true,
    rounds: directory.members().size > DEFAULT_TUNING.rounds.aboveMembers ? config.rounds : undefined,
    spareKeepers: gossip.place.tier === 'flat' ? undefined : true,
    namesakeStaysOut: true,
    withholding: lends || saves.logins.hasOpenedPlayer || saves.remote.lastLoginWithholds,
    ...saves.status.described,
    ...saves.logins.lastLogin,
    lentSaves: lends || (saves.logins.lastLogin && false),
    isDescribed: saves.status.described !== undefined,
  }
}

/** A version before 0.10.0 lacks the protections of that version, and does not mention them. */
export function withUnmentioned(reported: Protections): Protections {
  if (reported.rationing !== undefined) return reported
  return {
    ...reported,
    rationing: false,
    outlastDisk: false,
    rounds: false,
    spareKeepers: false,
    ...(reported.isDescribed && { defaultsOf010: false }),
  }
}

/** Names what some servers lack and others have. */
export function adviseProtections(servers: ReadonlyMap<string, Protections>): Advice[] {
  return Object.entries(PROTECTIONS).flatMap(([key, [what, byHand, inDescription]]) => {
    const name = key as Name
    if (![...servers.values()].some((has) => has[name] ?? (PRESUMED.has(name) && has.lentSaves))) return []
    const adviceFor = (isDescribed: boolean, remedy: string): Advice[] => {
      const wider = COMES_WITH[name]
      const isNamedAnyway = (has: Protections) =>
        wider !== undefined && has[wider] === false && [...servers.values()].some((other) => other[wider])
      const lacking = [...servers].flatMap(([server, has]) =>
        has[name] === false && !isNamedAnyway(has) && (has.isDescribed ?? false) === isDescribed
          ? [server]
          : [],
      )
      if (lacking.length === 0) return []
      const names = firstFew(lacking)
      const message = `unlike other servers, ${names} ${lacking.length > 1 ? 'run' : 'runs'} without ${what}`
      return [{ topic: 'protections', message, remedy }]
    }
    const inProgram = `${byHand} there, or start the server with \`silo-mesh/server\`${name === 'rationing' || name in COMES_WITH ? " and `defaults: '0.10'`" : ''}.`
    return [
      ...adviceFor(
        false,
        name === 'ledger' ? `${LEDGER_IN_SETTINGS} In a Node.js game: ${inProgram}` : inProgram,
      ),
      ...adviceFor(true, `${inDescription} there.`),
    ]
  })
}
