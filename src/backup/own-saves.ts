import { ControlClient } from '../admin/client.js'
import { NoNodeError, type UnknownMethodError } from '../admin/errors.js'
import { routes } from '../admin/routes.js'
import { SiloMeshError } from '../base/model/errors.js'
import { isFolder } from '../platform/is-folder.js'
import type { CommandContext } from '../terminal/context.js'
import { kindOfPlace } from './saves/choose-dump.js'

const PASSWORD_VARIABLES = { postgres: 'PGPASSWORD', mariadb: 'MYSQL_PWD' }
/** The list has this server's own stores even without a majority. */
const LIST_MS = 1

/** The running server whose directory is copied, as the one that knows where the saves are. */
export class OwnSaves {
  private readonly client

  constructor(
    private readonly context: CommandContext,
    dataDir: string,
  ) {
    this.client = new ControlClient(routes, dataDir)
  }

  /**
   * Returns the server's place as a value of `--saves`, and the context in which the database's programs get its password
   * as a variable. It is undefined if the server names no place, or a folder that no save has created yet.
   */
  async find(): Promise<{ place: string; context: CommandContext } | undefined> {
    const { context } = this
    const { password, place } = (await this.client.call('backup_place', {}).catch(ignoreAbsence)) ?? {}
    if (place === undefined) return undefined
    const kind = kindOfPlace(place)
    if (kind === 'folder') return isFolder(place) ? { place, context } : undefined
    const variables = { ...context.variables, ...(password && { [PASSWORD_VARIABLES[kind]]: password }) }
    return { place, context: { ...context, variables } }
  }

  /** Where the running server knows of saves. Its journal may lack the latest of these records. */
  async knownPlaces(): Promise<string[]> {
    const known = await this.client.call('save_stores', { timeout_ms: LIST_MS }).catch(ignoreAbsence)
    return known?.stores.map(({ place }) => place) ?? []
  }
}

/** The server is stopped, or runs a release that cannot answer this. */
function ignoreAbsence(error: unknown): undefined {
  const isUnknown =
    error instanceof SiloMeshError && error.code === ('UNKNOWN_METHOD' satisfies UnknownMethodError['code'])
  if (isUnknown || error instanceof NoNodeError) return undefined
  throw error
}
