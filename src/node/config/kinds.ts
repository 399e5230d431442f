import { ConfigError } from '../../base/model/errors.js'
import type { MeshNodeOptions } from './config.js'

/** The roles that each kind of server stands for. */
export const KINDS = {
  keeper: { role: 'voter', keeper: true, standingReport: false, disposable: false },
  game: { role: 'member', keeper: false, standingReport: false, disposable: false },
  occasional: { role: 'member', keeper: false, standingReport: true, disposable: false },
  disposable: { role: 'member', keeper: false, standingReport: false, disposable: true },
} as const

/**
 * A server needs no kind. Once one is named a keeper, those without a kind no longer keep rights.
 *
 * - 'keeper': it stays up, votes, and holds the rights to idle items. Name three, or none.
 * - 'game': an ordinary server with a lasting disk, which may restart at any time.
 * - 'occasional': it is often off, as an event's server is, and is then in nobody's way.
 * - 'disposable': it may vanish with its disk, as the pod of a match does.
 */
export type ServerKind = 'keeper' | 'game' | 'occasional' | 'disposable'

type Roles = (typeof KINDS)[ServerKind]

/**
 * The key under which `startServer` passes the kind that its server takes once the mesh has a named keeper. It is no option,
 * because an owner who wants a kind names it.
 */
export const PLANNED_KIND = Symbol('planned kind')

export interface PlannedKind {
  readonly [PLANNED_KIND]?: ServerKind
}

/** Whether the options describe a lasting server, and leave it to the mesh whether it keeps rights. */
export function isUnplanned(options: MeshNodeOptions): boolean {
  const { dataDir, disposable, keeper, kind, observer, role, standingReport } = options
  const isSetApart = role === 'member' || disposable || observer || standingReport
  return dataDir !== undefined && kind === undefined && keeper === undefined && !isSetApart
}

/** @throws ConfigError if an option that is given contradicts the kind */
export function rolesOfKind(
  kind: ServerKind | undefined,
  given: { readonly [Name in keyof Roles]?: unknown },
): Roles | undefined {
  if (kind === undefined) return undefined
  for (const [name, value] of Object.entries(KINDS[kind])) {
    const other = given[name as keyof Roles]
    if (other !== undefined && other !== value)
      throw new ConfigError(`${name}: the kind '${kind}' implies ${value}; leave one of the two out`)
  }
  return KINDS[kind]
}
