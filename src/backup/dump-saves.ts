import { AbortedError } from '../base/model/errors.js'
import type { LiveWrite } from '../base/model/store-token.js'
import { onAbort } from '../base/util/abort.js'
import { RESTORED_ALONE_NAME } from '../node/lifecycle/restored-directory.js'
import { digestOf, type HashedFile, hashTree } from '../platform/tree-digest.js'
import type { CommandContext } from '../terminal/context.js'
import { ProgressBar } from '../terminal/progress-bar.js'
import type { HoldingServer, HoldOutcome } from './hold-mesh.js'
import { checkKnownStores, type KnownStores, type StoreCopy } from './known-stores.js'
import { type SavedPlace, type SavesOfBackup, SEVERAL_PLACES } from './manifest.js'
import { hasSaves } from './saves/save-contents.js'
import { type Findings, folderOfPlace, SAVES_FOLDER, type SaveDump } from './saves/save-dump.js'
import { writeChecksums } from './saves-checksums.js'

export interface Holding {
  readonly server: HoldingServer
  readonly holdMs: number
  readonly fixMesh: () => Promise<void>
  /** Controls the signal of the dumps. */
  readonly ending: AbortController
}

/**
 * Fixes the mesh and all places of saves during one hold, completes the dumps, and judges them. With `isOwnPlace`, the
 * server has named the place, so it is the right one even if it is empty, but nobody has said that it is the only one.
 */
export async function dumpSaves(
  context: CommandContext,
  dumps: readonly SaveDump[],
  backup: string,
  holding: Holding,
  { isOwnPlace = false } = {},
): Promise<SavesOfBackup> {
  const { disk } = context.environment
  for (const index of dumps.keys())
    await disk.makeDirectory(`${backup}/${folderOfPlace(index, dumps.length)}`)
  // The server may rejoin while the saves are being copied, and its storages are copied before that.
  const isRestoredAlone = (await disk.list(holding.server.dataDir)).includes(RESTORED_ALONE_NAME)
  const { known, outcome, writes } = await dumpUnderHold(context, dumps, holding)
  const progress = new ProgressBar(context, 'checking the saves', 1)
  const files = await hashTree(`${backup}/${SAVES_FOLDER}`, {
    sync: true,
    onProgress: (share) => progress.update(share),
  }).finally(() => progress.end())
  await writeChecksums(disk, backup, files)

  const findings: Findings[] = []
  const places: SavedPlace[] = []
  const copies: StoreCopy[] = []
  let failedProgram: string | undefined
  for (const [index, { from, kind, report }] of dumps.entries()) {
    const made = await report(dumps.length === 1 ? files : filesBelow(`${index + 1}/`, files))
    findings.push(made)
    failedProgram ??= made.failedProgram
    for (const { identity, name } of made.contents?.identities ?? [])
      copies.push({
        from,
        identity,
        tokens: made.tokens ?? [],
        isElsewhere: (place) => made.isElsewhere?.(place, name) ?? false,
      })
    if (made.contents)
      places.push({
        kind,
        from,
        ...(made.dialect && { dialect: made.dialect }),
        ...(made.searchPath && { search_path: made.searchPath }),
        ...made.contents,
      })
  }
  findings.push(checkKnownStores(known, places.length > 0 ? copies : undefined, writes, isOwnPlace))
  const faults = [...(isOwnPlace ? [] : faultsOfEmpty(places)), ...findings.flatMap((each) => each.faults)]
  const server = holding.server.serverId
  if (isRestoredAlone)
    faults.push(
      'saves that may be newer than its storages, since it has not rejoined its group after a restore',
    )
  const gaps = [
    ...outcome.gaps,
    ...faults.map((fault) => ({ server, kind: 'copy', detail: `was copied with ${fault}` })),
  ]
  return {
    kind: dumps.length === 1 ? dumps[0]!.kind : SEVERAL_PLACES,
    consistent: gaps.length === 0,
    ...outcome,
    gaps,
    unchecked: findings.flatMap((each) => each.unchecked),
    ...(failedProgram && { failed_program: failedProgram }),
    ...digestOf(files),
    ...(places.length > 0 && { places }),
  }
}

/** An interruption releases the mesh at once. */
async function dumpUnderHold(
  context: CommandContext,
  dumps: readonly SaveDump[],
  { ending, fixMesh, holdMs, server }: Holding,
): Promise<{ outcome: HoldOutcome; known: KnownStores; writes: LiveWrite[] }> {
  const { signal } = ending
  const interruption = context.interruption()
  onAbort(interruption.signal, () =>
    ending.abort(new AbortedError('the backup was interrupted, and is removed')),
  )
  /** The first failure ends the other dumps, and none may still be writing when the backup is removed. */
  const inAll = async (step: (dump: SaveDump) => Promise<void>) => {
    await Promise.all(dumps.map((dump) => step(dump).catch((error: unknown) => ending.abort(error))))
    signal.throwIfAborted()
  }
  try {
    for (const dump of dumps) await dump.prepare()
    await server.reconcile(signal)
    const [outcome, writes] = await server.withProbes(() =>
      server.during(holdMs, async () => {
        await fixMesh()
        await inAll((dump) => dump.fix())
      }),
    )
    const known = await server.knownStores()
    await inAll((dump) => dump.finish())
    return { outcome, known, writes }
  } catch (error) {
    throw signal.aborted ? signal.reason : error
  } finally {
    interruption.release()
  }
}

function filesBelow(prefix: string, files: readonly HashedFile[]): HashedFile[] {
  return files.flatMap((file) =>
    file.path.startsWith(prefix) ? [{ ...file, path: file.path.slice(prefix.length) }] : [],
  )
}

/**
 * The backup is kept, because a network may have no players yet, as after a wipe. Beside a place with saves, one of our
 * stores may well be empty.
 */
function faultsOfEmpty(places: readonly SavedPlace[]): string[] {
  return places
    .filter((place) => !hasSaves(place) && !(place.identities.length > 0 && places.some(hasSaves)))
    .map(
      ({ from }) =>
        `${from}, which holds no save. Give --saves the database or folder that the games use, or --saves-command if their table has no column named mark`,
    )
}
