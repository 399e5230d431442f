import type { ControlClient } from '../../admin/client.js'
import type { Routes } from '../../admin/routes.js'
import { RefusedError } from '../../base/model/program-errors.js'
import { isOlderVersion } from '../../base/util/older-version.js'
import type { TextSink } from '../../terminal/context.js'
import { collect } from '../commands/common.js'

const SELECTS_ONE_SINCE_VERSION = '1.0.0'

interface Selection {
  readonly storage?: string | undefined
}

/** @throws RefusedError if the server would select the storage's namesakes too */
export async function requireOneStorage(
  client: ControlClient<Routes>,
  { storage }: Selection,
): Promise<void> {
  if (storage === undefined) return
  const version = (await collect(client.stream('members', {}))).find(({ self }) => self)?.version
  if (version !== undefined && isOlderVersion(version, SELECTS_ONE_SINCE_VERSION))
    throw new RefusedError(
      `this server runs ${version}, and would also select the storages whose ids differ in case or world. Restart it with this version first`,
    )
}

/** Follows an empty answer, which must not be taken for an untouched storage if a namesake was meant. */
export function hintAtNamesakes(sink: TextSink, { storage }: Selection): void {
  if (storage !== undefined)
    sink.write("--storage needs the exact id, also in its case, and --world for a world's storage\n")
}
