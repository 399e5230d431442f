import type { CommandContext } from '../terminal/context.js'
import { ask, type CommonOptions } from './commands/common.js'

/** Returns advice if the server has never seen the storage, which usually means a typo or a missing `--world`. */
export async function adviceOnStorage(
  context: CommandContext,
  options: CommonOptions,
  storage: string,
  world: string | undefined,
): Promise<string | undefined> {
  const found = await ask(context, { ...options, json: false }, 'storage_lookup', { storage, world }).catch(
    () => undefined,
  )
  if (!found || found.known) return undefined
  const names = found.similar.map(
    (other) => other.storage + (other.world === null ? '' : ` --world ${other.world}`),
  )
  const hint =
    names.length > 0 ? `Did you mean ${names.join(', or ')}?` : '`silo-mesh storage list` shows all storages.'
  return `This server knows no storage of that name${world === undefined ? '' : ' in that world'}. ${hint}`
}
