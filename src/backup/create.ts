import { ControlClient } from '../admin/client.js'
import { NoNodeError } from '../admin/errors.js'
import { DEFAULT_HOLD_MS } from '../admin/routes/backup.js'
import { routes } from '../admin/routes.js'
import { AbortedError, FileNotFoundError, SiloMeshError } from '../base/model/errors.js'
import { RefusedError } from '../base/model/program-errors.js'
import type { Disk } from '../base/ports/environment.js'
import { firstFew } from '../base/util/first-few.js'
import { isoTime } from '../base/util/time-text.js'
import { hasData, loadConfig } from '../data-directory/config-file.js'
import { adminAccess } from '../node/access/admin.js'
import { requireFinishedRestore } from '../node/lifecycle/restored-directory.js'
import type { MeshNode } from '../node/mesh-node.js'
import { countInTransit, listStorages } from '../node/status/storage-scan.js'
import { hashFile, listLinksWithoutFile } from '../platform/file-listing.js'
import { emptyDirectory } from '../platform/temporary-directory.js'
import type { CommandContext } from '../terminal/context.js'
import { ProgressBar } from '../terminal/progress-bar.js'
import { VERSION } from '../version.js'
import { type FixedDirectory, fixLiveDirectory } from './copy-files.js'
import { dumpSaves, type Holding } from './dump-saves.js'
import { HoldingServer } from './hold-mesh.js'
import { secureLastWrites } from './last-writes.js'
import { formatFor, type Manifest, readIntactBackup, type SavesOfBackup, writeManifest } from './manifest.js'
import { type Identity, withBackupNode } from './offline-node.js'
import { OwnSaves } from './own-saves.js'
import { OF_THE_NODE } from './rehearsal.js'
import { chooseDumps, type SaveFlags } from './saves/choose-dump.js'
import { requireIntactSaves } from './saves-checksums.js'

const MAX_PLACES_NAMED = 3

/**
 * Copies a data directory and the game's saves, replays the copy, and only then writes the manifest. If no flag names the
 * saves, and the server's own cannot be copied, the storages are still worth keeping.
 */
export async function createBackup(
  context: CommandContext,
  dataDir: string,
  target: string,
  flags: SaveFlags = {},
): Promise<Manifest> {
  const { environment } = context
  const { disk } = environment
  const ending = new AbortController()
  const dumps = chooseDumps(flags, target, { context, signal: ending.signal })
  await requireFinishedRestore(disk, dataDir)
  const identity = await identify(context, dataDir)
  if (!(await hasData(disk, dataDir)))
    throw new RefusedError(
      `${dataDir} has no journal: the server has never run, or keeps everything in memory`,
    )
  await requireEmpty(disk, target, 'name a new directory for each backup')
  await disk.makeDirectory(target)
  const strayLinks = await findStrayLinks(context, dataDir)
  let fixed: FixedDirectory | undefined
  let made_at = ''
  const fixMesh = async () => {
    made_at = isoTime(environment.clock.wallMs())
    fixed = await fixLiveDirectory(disk, dataDir, strayLinks)
  }
  try {
    const server = new HoldingServer(context, dataDir, identity.server_id)
    const holding = { server, holdMs: flags.holdMs ?? DEFAULT_HOLD_MS, fixMesh, ending }
    const own = dumps.length === 0 && !flags.storagesOnly ? new OwnSaves(context, dataDir) : undefined
    let saves: SavesOfBackup | undefined
    let failure: string | undefined
    if (dumps.length > 0) saves = await dumpSaves(context, dumps, target, holding)
    else if (own)
      try {
        saves = await dumpOwnSaves(own, target, holding)
      } catch (error) {
        if (!(error instanceof SiloMeshError) || error instanceof AbortedError) throw error
        failure = error.message
        ending.abort()
        await emptyDirectory(target, ['lost+found'])
        await fixed?.close()
        fixed = undefined
      }
    if (!saves) await fixMesh()
    const knownPlaces = own && !saves && failure === undefined ? await own.knownPlaces() : []
    const progress = new ProgressBar(context, 'copying', 1)
    const names = await fixed!.copyTo(target, (bytes, total) => progress.update(bytes / total))
    progress.end()
    await secureLastWrites(context, dataDir, fixed!, target)
    const { contents, uses } = await withBackupNode(environment, target, identity, async (node) => ({
      contents: contentsOf(node),
      // The saves of a server that has left are still those of the mesh.
      uses: node.saves.stores.memory.recorded,
    }))
    if (own && !saves) failure ??= describeUncopied([...knownPlaces, ...uses.map(({ place }) => place)])
    const files: Manifest['files'] = []
    for (const name of names) files.push({ name, sha256: await hashFile(`${target}/${name}`) })
    const manifest = {
      ...formatFor(saves),
      made_at,
      made_by_version: VERSION,
      ...identity,
      ...contents,
      files,
      ...(saves && { saves }),
      ...(failure !== undefined && { saves_left_out: failure }),
    }
    await writeManifest(disk, target, manifest)
    return manifest
  } catch (error) {
    ending.abort()
    await emptyDirectory(target, ['lost+found'])
    throw error
  } finally {
    await fixed?.close()
  }
}

/** Returns undefined if the server names no place. */
async function dumpOwnSaves(
  own: OwnSaves,
  target: string,
  holding: Holding,
): Promise<SavesOfBackup | undefined> {
  const found = await own.find()
  if (!found) return undefined
  const { context, place } = found
  const dumps = chooseDumps({ saves: [place] }, target, { context, signal: holding.ending.signal })
  return dumpSaves(context, dumps, target, holding, { isOwnPlace: true })
}

/** Returns undefined for a mesh without saves. */
function describeUncopied(places: readonly string[]): string | undefined {
  if (places.length === 0) return undefined
  return `the mesh has saves in ${firstFew([...new Set(places)], MAX_PLACES_NAMED)}, and this server names no place of its own that could be copied`
}

/** Returns the links in a data directory that lead to no file. One in place of the server's own data still fails the backup. */
async function findStrayLinks({ stderr }: CommandContext, dataDir: string): Promise<string[]> {
  const links = (await listLinksWithoutFile(dataDir)).filter((name) => !OF_THE_NODE.test(name))
  for (const name of links)
    stderr.write(`${dataDir}/${name} is a link that leads to no file, and is left out.\n`)
  return links
}

/** Checks the hashes, replays the journal, and checks that the sums of every item add up. @throws RefusedError */
export async function verifyBackup({ environment }: CommandContext, backup: string): Promise<Manifest> {
  const manifest = await readIntactBackup(environment.disk, backup)
  await requireIntactSaves(environment.disk, backup, manifest)
  await withBackupNode(environment, backup, manifest, async (node) => {
    for await (const {
      compensated,
      deposited,
      item,
      storage,
      withdrawn,
      quantity,
      underWay,
    } of node.audit.items())
      if (deposited - withdrawn + compensated + underWay !== quantity)
        throw new RefusedError(
          `the backup ${backup} is intact, but the sums of ${item} in ${storage} do not add up`,
        )
  })
  return manifest
}

/** @throws RefusedError */
export async function requireEmpty(disk: Disk, directory: string, remedy: string): Promise<void> {
  const names = await disk.list(directory).catch((error: unknown) => {
    if (error instanceof FileNotFoundError) return []
    throw error
  })
  if (names.some((name) => name !== 'lost+found'))
    throw new RefusedError(`${directory} is not empty: ${remedy}`)
}

/** Also has a running server journal what it has accepted, so that the backup includes it. */
async function identify(
  { environment: { disk } }: CommandContext,
  dataDir: string,
): Promise<Identity & Pick<Manifest, 'address'>> {
  const client = new ControlClient(routes, dataDir)
  try {
    await client.call('flush', {})
    const { address, backend, cluster_id, server_id } = await client.call('status', {})
    const uses_backend = backend !== null && (await client.call('home', {})).place !== 'mesh'
    return { cluster_id, server_id, ...(address && { address }), ...(uses_backend && { uses_backend }) }
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error
    const config = await loadConfig(disk, dataDir)
    if (!config)
      throw new NoNodeError(
        `no node runs on ${dataDir}, and it has no config.json. Check the name of that directory. A server that a game embeds is backed up while it runs with startServer or serveAdmin; a stopped one by copying its directory`,
      )
    const { backend, cluster_id, server_id, strong_keys } = config
    const uses_backend = backend !== undefined && strong_keys !== 'mesh'
    return { cluster_id, server_id, ...(uses_backend && { uses_backend }) }
  }
}

function contentsOf(node: MeshNode) {
  const worlds = [...node.worlds.list()]
  let storages = 0
  let items = 0n
  for (const { totalItems, world } of listStorages(adminAccess(node).storages)) {
    if (world !== undefined && !worlds.includes(world)) continue
    storages += 1
    items += BigInt(totalItems)
  }
  const everywhere = new Set(node.members.list().flatMap((member) => member.worlds))
  const worlds_elsewhere = [...everywhere].filter((world) => !worlds.includes(world))
  const in_transit = countInTransit(adminAccess(node).storages).toString()
  return { storages, items: items.toString(), in_transit, worlds, worlds_elsewhere }
}
