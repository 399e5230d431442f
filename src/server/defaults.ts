/**
 * A release never changes what an existing program does, so better defaults take effect only through the option `defaults`. Each
 * is a row here, and one in docs/guide/defaults.md.
 */

import { ConfigError } from '../base/model/errors.js'

/** The version whose better defaults a game has adopted, together with those of all earlier ones. */
export type DefaultsVersion = '0.8' | '0.9' | '0.10'

/** Oldest first. Only this order compares them, because as text '0.10' comes before '0.8'. */
const VERSIONS: readonly DefaultsVersion[] = ['0.8', '0.9', '0.10']

export const BETTER_DEFAULTS = {
  keepsCounts: {
    since: '0.8',
    without: 'an emptied count is deleted, and may return under another spelling',
  },
  endsRefusedStates: { since: '0.8', without: 'a player whose state cannot be saved plays on' },
  refusesLoadedChunks: {
    since: '0.8',
    without: 'loading a chunk takes it from the server that is playing it',
  },
  loadsRetiredChunks: { since: '0.8', without: 'the chunks of a retired server need an operator' },
  refusesForeignFormer: {
    since: '0.8',
    without: 'saves are carried over from another mesh without their storages',
  },
  preloadsHalf: {
    since: '0.8',
    without: 'a crash locks the whole of every vault that a player was taking from',
  },
  withholdsUnsaved: {
    since: '0.9',
    without: 'a player who makes a state unsaveable can double items through a storage',
  },
  endsGroupsSoon: { since: '0.9', without: 'one state that cannot be saved closes a chest for ten seconds' },
  keepsDeals: { since: '0.9', without: 'a restore gives back what a player has put into a chest' },
  keepsNamesakesOut: {
    since: '0.9',
    without: "a refused clone takes its original's place at the next restart",
  },
  rationsScarceItems: {
    since: '0.10',
    without: 'a scarce item goes to the machine that is nearest to its producer',
  },
  withholdsExcess: { since: '0.10', without: 'a restore gives back what a player has picked up and used' },
  failsBlindTests: { since: '0.10', without: 'testGame only warns of what it has not tested' },
  sharesLookups: { since: '0.10', without: "a round of hoppers costs the square of a chunk's size" },
  usesRounds: { since: '0.10', without: 'the hubs of a large mesh relay each move by itself' },
  sparesKeepers: { since: '0.10', without: 'the keepers of a large mesh are its hubs too' },
  outlastsDisk: { since: '0.10', without: 'no player is saved while the disk is full or hangs' },
} as const satisfies Record<string, { readonly since: DefaultsVersion; readonly without: string }>

export type BetterDefault = keyof typeof BETTER_DEFAULTS

export function hasDefault(adopted: DefaultsVersion | undefined = '0.10', name: BetterDefault): boolean {
  return includesVersion(adopted, BETTER_DEFAULTS[name].since)
}

export function includesVersion(adopted: DefaultsVersion | undefined, version: DefaultsVersion): boolean {
  return adopted !== undefined && VERSIONS.indexOf(adopted) >= VERSIONS.indexOf(version)
}

/** @throws ConfigError */
export function checkDefaults(adopted: DefaultsVersion | undefined): void {
  if (adopted === undefined || VERSIONS.includes(adopted)) return
  const known = VERSIONS.map((version) => `'${version}'`).join(', ')
  throw new ConfigError(
    `defaults: one of the texts ${known} expected; those of a later version need a later silo-mesh`,
  )
}

/** Returns undefined for a game that has adopted them all. */
export function describeMissedDefaults(adopted: DefaultsVersion | undefined): string | undefined {
  const missed = Object.entries(BETTER_DEFAULTS).flatMap(([name, { without }]) =>
    hasDefault(adopted, name as BetterDefault) ? [] : without,
  )
  if (missed.length === 0) return undefined
  return `this server runs without defaults: '${VERSIONS.at(-1)}', so ${missed.join('; ')} (docs/guide/defaults.md)`
}
