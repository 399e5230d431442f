import { ConfigError } from '../../base/model/errors.js'

/** The roles that each kind of server stands for. */
export const KINDS = {
  keeper: { role: 'voter', keeper: true, standingReport: false, disposable: false },
  game: { role: 'member', keeper: false, standingReport: false, disposable: false },
  occasional: { role: 'member', keeper: false, standingReport: true, disposable: false },
  disposable: { role: 'member', keeper: false, standingReport: false, disposable: true },
} as const

/**
 * - 'keeper': it stays up, votes, and holds the rights to idle items. A network needs three.
 * - 'game': an ordinary server with a lasting disk, which may restart at any time.
 * - 'occasional': it is often off, as an event's server is, and is then in nobody's way.
 * - 'disposable': it may vanish with its disk, as the pod of a match does.
 */
export type ServerKind = 'keeper' | 'game' | 'occasional' | 'disposable'

type Roles = (typeof KINDS)[ServerKind]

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
