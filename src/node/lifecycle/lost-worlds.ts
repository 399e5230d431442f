/**
 * After a retirement, the remaining servers reclaim only what they hold, so a world goes with its last host. If that server returns, its former
 * journal still has the world. This writes those items into a file for `silo-mesh storage import`. Nothing is imported by itself,
 * because the operator may have replaced the items meanwhile (invariant F15).
 */

import { ReadLevelNotReachedError } from '../../base/model/errors.js'
import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { prepareItem } from '../../base/model/items/item-key.js'
import { type Logger, silentLogger } from '../../base/model/logger.js'
import type { Disk, Environment } from '../../base/ports/environment.js'
import { copyFiles } from '../../base/util/copy-files.js'
import { inSlices } from '../../base/util/slices.js'
import { DurableState } from '../../durable/commit/durable-state.js'
import { partitionOfWorld } from '../../durable/commit/partitions.js'
import { formerDirectory, JOURNAL_FILE, type Report } from '../../durable/commit/set-aside.js'
import type { StorageHost } from '../../items/storage/storage-host.js'
import type { Portion } from '../../mesh/membership/core/retirement.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import { visitStorages } from '../../state/partition/dormant/scans.js'
import type { Partition } from '../../state/partition/partition.js'
import { type Fate, type FormerWorld, fateOf, originsOf } from './world-fate.js'

/** What the log and `doctor` say about each kind of file. */
export const WORLD_FILES = {
  lost: {
    finding: 'this server was retired with the only copy of some worlds, and has kept their items',
    remedy:
      'Unless the items have been replaced since, host those worlds and run `silo-mesh storage import <file>`, first with --dry-run. Then delete the file. docs/operations/running.md says which items an import can double.',
  },
  uncertain: {
    finding:
      'this server cannot tell whether the mesh still has some worlds that it hosted before its retirement, and has kept their items',
    remedy:
      'Do not import the file as it is, because that doubles whatever the mesh still has. Compare it with the storages on a server that hosts those worlds, and import only the lines of a world that has begun anew. Then delete the file. See docs/operations/running.md.',
  },
} as const

type FileKind = keyof typeof WORLD_FILES
const FILE_KINDS = Object.keys(WORLD_FILES) as FileKind[]
const CATCH_UP_MS = 5_000

export interface WorldFile {
  readonly kind: FileKind
  readonly path: string
}

export interface LostWorldsParts {
  readonly environment: Environment
  readonly logger: Logger
  readonly directory: string
  readonly durableState: DurableState
  readonly view: Pick<MeshView, 'isCurrent' | 'knownServers'>
  readonly read: StorageHost['read']
  readonly signal: AbortSignal
  /** Called every few seconds while these worlds wait for one of their hosts. */
  readonly onWaiting: (worlds: readonly string[]) => void
}

/** A retired replica, with the portions of its retirement as far as the mesh still has them. */
export interface FormerLife extends Pick<FormerWorld, 'retired' | 'isLatest'> {
  readonly portions: readonly Portion[]
}

interface Contents extends FormerWorld {
  readonly world: string
  readonly lines: readonly string[]
  readonly damaged: number
}

/** The files that the operator has yet to import or delete. @throws DiskError */
export async function worldFiles(disk: Disk, directory: string): Promise<WorldFile[]> {
  const names = (await disk.list(directory)).filter((name) => name.endsWith('.jsonl'))
  return FILE_KINDS.flatMap((kind) =>
    names.flatMap((name) =>
      name.startsWith(`${kind}-worlds-`) ? { kind, path: `${directory}/${name}` } : [],
    ),
  )
}

/**
 * Returns the files with the items of those former worlds that the mesh is not known to have.
 * @throws JournalDamagedError, DiskError, AbortedError
 */
export async function reportWorlds(parts: LostWorldsParts, life: FormerLife): Promise<Report[]> {
  const { directory, logger } = parts
  const all = await readContents(parts, life)
  const fates = await awaitFates(parts, all)
  return FILE_KINDS.flatMap((kind) => {
    const contents = all.filter((_, index) => fates[index] === kind)
    for (const { damaged: storages, world } of contents) {
      if (storages > 0)
        logger.error({ storages, world }, 'some storages of a former world of this server cannot be read')
    }
    const worlds = contents.flatMap(({ lines, world }) => (lines.length > 0 ? world : []))
    if (worlds.length === 0) return []
    const name = `${kind}-worlds-${incarnationOfReplica(life.retired)}.jsonl`
    const { finding, remedy } = WORLD_FILES[kind]
    return {
      name,
      text: contents.flatMap(({ lines }) => lines).join(''),
      announce: () =>
        logger.warn({ file: `${directory}/${name}`, worlds }, `${finding} in the file. ${remedy}`),
    }
  })
}

async function readContents(parts: LostWorldsParts, { portions, ...life }: FormerLife): Promise<Contents[]> {
  const all: Contents[] = []
  await withFormerState(parts, life.retired, async ({ partitions }) => {
    const { textOf } = partitions.definitions
    for (const world of partitions.worlds()) {
      const partition = partitions.byName.get(partitionOfWorld(world))!
      const lines: string[] = []
      let damaged = 0
      await inSlices(
        parts.environment,
        itemsIn(partition, () => (damaged += 1)),
        ({ key, quantity, storage }) => {
          const item = textOf(key) === undefined ? key : prepareItem(key, undefined, textOf).text
          lines.push(`${JSON.stringify({ storage, item, quantity: String(quantity), world })}\n`)
        },
      )
      const portion = portions.find((each) => each.partition === partition.name && each.rows.length > 0)
      if (lines.length + damaged > 0)
        all.push({ ...life, ...originsOf(partition), portion, world, lines, damaged })
    }
  })
  return all
}

/** A world looks empty here while its host is off, and a file that was written then would double it. */
async function awaitFates(parts: LostWorldsParts, all: readonly Contents[]): Promise<Fate[]> {
  for (;;) {
    const fates = await Promise.all(all.map((contents) => tryFate(parts, contents)))
    if (fates.every((fate) => fate !== undefined)) return fates
    parts.onWaiting(all.flatMap(({ world }, index) => (fates[index] === undefined ? world : [])))
  }
}

/** Undefined if a host has not answered in time. */
async function tryFate(parts: LostWorldsParts, former: Contents): Promise<Fate | undefined> {
  const { durableState, read, signal, view } = parts
  const { incarnation, partitions } = durableState
  const name = partitionOfWorld(former.world)
  const hosted = () => (partitions.worlds().includes(former.world) ? partitions.byName.get(name) : undefined)
  const partition = hosted()
  const judge = () =>
    fateOf(former, {
      here: partition && originsOf(partition),
      hasOtherHost: view.knownServers(name).some((host) => host !== serverOfReplica(incarnation.replica)),
      isCurrent: (replica) => view.isCurrent(replica),
    })
  const fate = judge()
  if (partition === undefined || fate === 'kept') return fate
  try {
    const limits = { level: 'STRONG', timeoutMs: CATCH_UP_MS, signal } as const
    return await read(partition, limits, () => (hosted() === partition ? judge() : undefined))
  } catch (error) {
    if (error instanceof ReadLevelNotReachedError) return undefined
    throw error
  }
}

function* itemsIn(partition: Partition, onDamaged: () => void) {
  for (const { entries, name: storage } of visitStorages(partition, undefined, onDamaged)) {
    for (const [key, entry] of entries) {
      const quantity = partition.table.total(entry)
      if (quantity > 0) yield { storage, key, quantity }
    }
  }
}

/** Opening a journal also writes to it, so this replays a copy and leaves the preserved one as it is. */
async function withFormerState(
  { directory, environment }: LostWorldsParts,
  replica: ReplicaId,
  use: (state: DurableState) => Promise<void>,
): Promise<void> {
  const { disk } = environment
  const former = formerDirectory(directory, replica)
  const dataDir = `${former}/copy`
  const journalIn = async (place: string) =>
    (await disk.list(place)).filter((name) => JOURNAL_FILE.test(name))
  const removeCopy = async () => {
    for (const name of await journalIn(dataDir)) await disk.remove(`${dataDir}/${name}`)
  }
  const names = await journalIn(former)
  await disk.makeDirectory(dataDir)
  await removeCopy()
  try {
    await copyFiles(disk, former, dataDir, names)
    const { probe: _, ...unobserved } = environment
    const state = await DurableState.open(
      {
        serverId: serverOfReplica(replica),
        dataDir,
        dormantStorages: true,
        worlds: [],
        ledger: undefined,
        logger: silentLogger,
      },
      {
        ...unobserved,
        machineMemory: { read: () => undefined, write: () => undefined, forget: () => undefined },
      },
    )
    await use(state).finally(() => state.close())
  } finally {
    await removeCopy()
  }
}
