import { AbortedError } from '../base/model/errors.js'
import { RefusedError, UsageError } from '../base/model/program-errors.js'
import { restoredStoreIdentity } from '../base/model/store-identity.js'
import { onAbort } from '../base/util/abort.js'
import type { HashedFile } from '../platform/tree-digest.js'
import type { CommandContext } from '../terminal/context.js'
import { plain } from '../terminal/visible.js'
import { type Manifest, placesOf } from './manifest.js'
import { kindOfPlace } from './saves/choose-dump.js'
import { folderContents, isInside } from './saves/folder-contents.js'
import { folderLoad } from './saves/folder-load.js'
import { mariadbLoad } from './saves/mariadb-load.js'
import { postgresLoad } from './saves/postgres-load.js'
import { differencesOf, type SaveContents } from './saves/save-contents.js'
import { folderOfPlace, SAVES_FOLDER, type SaveLoad } from './saves/save-dump.js'

const LOADS = { folder: folderLoad, postgres: postgresLoad, mariadb: mariadbLoad }
const KINDS: Readonly<Record<string, string>> = {
  folder: 'a folder',
  postgres: 'a postgres:// URL',
  mariadb: 'a mariadb:// or mysql:// URL',
}

/** The identity that a restored store had in the backup, and the one that it has now. */
export interface NewIdentity {
  readonly former: string
  readonly identity: string
}

export interface SavesToRestore {
  readonly backup: string
  readonly manifest: Manifest
  /** The files of the backup's saves, which have been checked. */
  readonly files: readonly HashedFile[]
  /** The values of `--saves`, in the order of the backup's places. */
  readonly targets: readonly string[]
  readonly dataDir: string
  readonly isRehearsal: boolean
}

/** Brings the saves of a backup back into empty databases and folders. Without targets, it does nothing. */
export class SavesRestore {
  private readonly ending = new AbortController()
  private readonly loads: readonly SaveLoad[]

  /** @throws UsageError */
  constructor(
    private readonly context: CommandContext,
    private readonly given: SavesToRestore,
  ) {
    const { backup, isRehearsal, targets } = given
    this.loads = targets.map((text, index) => {
      const directory = `${backup}/${folderOfPlace(index, targets.length)}`
      return LOADS[kindOfPlace(text)](
        text,
        { context, directory, signal: this.ending.signal },
        { isRehearsal, recorded: given.manifest.saves?.places?.[index] },
      )
    })
    if (targets.length === 0) return
    requireMatchingPlaces(this.loads, given)
    requireSeparatePlaces(this.loads, given)
  }

  /** Checks all places, and changes none. @throws RefusedError */
  check(): Promise<void> {
    return this.interruptibly(async () => {
      for (const load of this.loads) await load.check().catch(explainMissingDatabase)
    })
  }

  /** Loads and compares all places, and only then gives their stores new identities. @throws RefusedError, DiskError */
  async run(): Promise<NewIdentity[]> {
    // A store that was copied by hand shares its identity with the original, and goes on doing so.
    const identities = new Map<string, string>()
    await this.interruptibly(async () => {
      const arrivals: SaveContents[] = []
      for (const [index, load] of this.loads.entries()) arrivals.push(await this.loadAndCompare(load, index))
      for (const [index, load] of this.loads.entries())
        for (const { identity: former, name } of arrivals[index]!.identities) {
          if (!identities.has(former))
            identities.set(former, restoredStoreIdentity(former, this.context.environment.random))
          await load.setIdentity(name, identities.get(former)!)
        }
      for (const [index, { to }] of this.loads.entries())
        if (arrivals[index]!.identities.length === 0)
          this.context.stderr.write(
            `The saves in ${plain(to)} had no identity in the backup, so the mesh cannot refuse the store that they were copied from. Make sure that no server of this mesh uses that store before you accept the saves, or its items are doubled.\n`,
          )
    })
    return [...identities].map(([former, identity]) => ({ former, identity }))
  }

  /** After a failure, empties the folders. Dropping a database is left to its owner. */
  async undo(): Promise<void> {
    for (const load of this.loads)
      if (!(await load.undo()))
        this.context.stderr.write(
          `${plain(load.to)} keeps what was loaded, and no game may use it. Drop that database and create it again before you repeat the restore.\n`,
        )
  }

  private async loadAndCompare(load: SaveLoad, index: number): Promise<SaveContents> {
    const { stderr } = this.context
    const { backup, manifest, targets } = this.given
    const origin = manifest.saves?.places?.[index]?.from
    const source = `${backup}/${folderOfPlace(index, targets.length)}${origin ? `, a copy of ${origin},` : ''}`
    stderr.write(`Restoring the saves from ${plain(source)} into ${plain(load.to)}.\n`)
    // The operator may have taken a long time to confirm, and two URLs may lead to one database.
    await load.check()
    await load.load()
    const [recorded, arrived] = [await this.recordOf(load, index), await load.read()]
    const count = arrived.saves.reduce((sum, each) => sum + each.count, 0)
    const amount = `${count} ${load.kind === 'folder' ? 'file' : 'row'}${count === 1 ? '' : 's'} of saves`
    if (!recorded) {
      stderr.write(`It holds ${amount}. The backup's version recorded nothing to compare them with.\n`)
      return arrived
    }
    const differences = differencesOf(recorded, arrived)
    if (differences.length > 0)
      throw new RefusedError(
        `the saves in ${load.to} are not those that the backup has recorded: ${differences.join(', ')}. The mesh is not restored. Check that nothing else writes to that place, or use another backup`,
      )
    stderr.write(`It holds ${amount}, exactly as the backup has recorded.\n`)
    return arrived
  }

  /** A backup of 0.6.0 has no record of its places, but the checked files of a folder are as good as one. */
  private async recordOf({ kind }: SaveLoad, index: number): Promise<SaveContents | undefined> {
    const { backup, files, manifest } = this.given
    const recorded = manifest.saves?.places?.[index]
    if (recorded || kind !== 'folder') return recorded
    return folderContents(this.context.environment.disk, `${backup}/${SAVES_FOLDER}`, files)
  }

  private async interruptibly(work: () => Promise<void>): Promise<void> {
    if (this.loads.length === 0) return
    const { signal } = this.ending
    const interruption = this.context.interruption()
    const unlisten = onAbort(interruption.signal, () =>
      this.ending.abort(new AbortedError('the restore was interrupted')),
    )
    try {
      await work()
      signal.throwIfAborted()
    } catch (error) {
      // This also ends the programs that are still open, and keeps an earlier reason.
      this.ending.abort(error)
      throw signal.reason
    } finally {
      unlisten()
      interruption.release()
    }
  }
}

function requireMatchingPlaces(loads: readonly SaveLoad[], { backup, manifest }: SavesToRestore): void {
  if (!manifest.saves) throw new UsageError(`${backup} was made without saves, so restore it without --saves`)
  if (manifest.saves.kind === 'command')
    throw new UsageError(
      `the saves of ${backup} were copied by a command of your own. Restore it without --saves, and bring them back from ${backup}/${SAVES_FOLDER} yourself`,
    )
  const places = placesOf(manifest.saves)
  if (places.length === loads.length && places.every(({ kind }, index) => kind === loads[index]!.kind)) return
  const wanted = places.map(
    ({ from, kind }) => `${KINDS[kind] ?? kind}${from ? ` for the saves from ${from}` : ''}`,
  )
  throw new UsageError(
    places.length === 1
      ? `this backup needs one --saves, with ${wanted[0]}`
      : `this backup needs --saves ${places.length} times, in this order: ${wanted.join('; ')}`,
  )
}

function requireSeparatePlaces(
  loads: readonly SaveLoad[],
  { backup, dataDir, isRehearsal, manifest }: SavesToRestore,
): void {
  const live = manifest.saves?.places ?? []
  for (const load of loads) {
    const { kind, to } = load
    const isWithin = (place: string, placeKind: string) =>
      kind === placeKind && (kind === 'folder' ? isInside(to, place) : to === place)
    if (loads.some((other) => other !== load && isWithin(other.to, other.kind)))
      throw new UsageError(
        `--saves ${to} overlaps with another --saves. Give each its own database or folder`,
      )
    if (isWithin(backup, 'folder'))
      throw new UsageError(`--saves ${to} is inside the backup. Name another folder`)
    if (kind === 'folder' && isInside(dataDir, to))
      throw new UsageError(`--saves ${to} would hold the data directory. Name another folder`)
    // Being empty does not prove that no game uses a place.
    if (isRehearsal && live.some((place) => isWithin(place.from, place.kind)))
      throw new UsageError(
        `--saves ${to} is where the live games keep their saves. A rehearsal needs a place of its own`,
      )
  }
}

/** The clients of PostgreSQL and of MariaDB report a missing database in these words. */
const MISSING_DATABASE = /database ".*" does not exist|Unknown database/

function explainMissingDatabase(error: unknown): never {
  if (!(error instanceof RefusedError && MISSING_DATABASE.test(error.message))) throw error
  throw new RefusedError(
    `the database that --saves names does not exist. Create it, leave it empty, and repeat the restore (${error.message})`,
  )
}
