import * as v from 'valibot'
import { verdictFields } from '../admin/routes/backup.js'
import { RefusedError } from '../base/model/program-errors.js'
import type { Disk } from '../base/ports/environment.js'
import { readTextFile, writeTextFile } from '../base/util/text-file.js'
import { hashFile, listFiles } from '../platform/file-listing.js'
import { contentsFields } from './saves/save-contents.js'

export const MANIFEST_NAME = 'backup.json'
const MAX_MANIFEST_BYTES = 4 * 1024 * 1024
const FORMAT = 'silo-mesh-backup'
/** The kind of the saves if they come from several places. */
export const SEVERAL_PLACES = 'several'

const placeSchema = v.object({
  kind: v.string(),
  /** The URL, which has no password, or the absolute path. */
  from: v.string(),
  /** For the kind `mariadb`, whether the server was `mariadb` or `mysql`. */
  dialect: v.exactOptional(v.string()),
  /** For the kind `postgres`, the schemas in which the games' tables were looked for. */
  search_path: v.exactOptional(v.array(v.string())),
  ...contentsFields,
})

const schema = v.object({
  format: v.literal(FORMAT),
  version: v.picklist([1, 2]),
  made_at: v.string(),
  made_by_version: v.string(),
  cluster_id: v.string(),
  server_id: v.string(),
  /** Where the server listened. It is missing if that was stopped or only dials, and in backups before 0.7.0. */
  address: v.exactOptional(v.string()),
  /** Present if a backend held the strong keys. The journal says so only once one of them has been written. */
  uses_backend: v.exactOptional(v.boolean()),
  storages: v.number(),
  items: v.string(),
  /** Items between two worlds, which are in no storage. Backups before version 0.4 hold them too, but do not say so. */
  in_transit: v.exactOptional(v.string()),
  worlds: v.array(v.string()),
  /** The worlds that only other servers host, which this backup therefore lacks. */
  worlds_elsewhere: v.array(v.string()),
  /** Names only, so that no manifest can lead outside its directory. */
  files: v.array(v.object({ name: v.pipe(v.string(), v.regex(/^(?!\.\.?$)[^/\\]+$/)), sha256: v.string() })),
  /** Why the backup lacks the saves that its mesh has, unless it was asked for the storages alone. */
  saves_left_out: v.exactOptional(v.string()),
  /** The dump of the game's saves, in the folder `saves`. */
  saves: v.exactOptional(
    v.object({
      kind: v.string(),
      consistent: v.boolean(),
      held_ms: v.number(),
      ...verdictFields,
      /** What the saves may lack without our being able to tell. */
      unchecked: v.exactOptional(v.array(v.string())),
      /** A program of the owner's command that has failed outside a pipe. The nightly job looks for this key. */
      failed_program: v.exactOptional(v.string()),
      files: v.number(),
      bytes: v.number(),
      sha256: v.string(),
      /** What each place held at the backup's moment. Backups of 0.6.0 and those by a command lack it. */
      places: v.exactOptional(v.array(placeSchema)),
    }),
  ),
})

export type Manifest = v.InferOutput<typeof schema>
export type SavesOfBackup = NonNullable<Manifest['saves']>
export type SavedPlace = v.InferOutput<typeof placeSchema>

/** Version 2 has a subfolder of `saves` for each place. Every other backup has version 1. */
export function formatFor(saves: SavesOfBackup | undefined): Pick<Manifest, 'format' | 'version'> {
  return { format: FORMAT, version: saves?.kind === SEVERAL_PLACES ? 2 : 1 }
}

/** The places of a backup of any version, as far as it describes them. */
export function placesOf({
  kind,
  places,
}: SavesOfBackup): (Pick<SavedPlace, 'kind'> & Partial<SavedPlace>)[] {
  return places ?? [{ kind }]
}

/** The manifest is written last, so a backup that has one is complete. */
export function writeManifest(disk: Disk, directory: string, manifest: Manifest): Promise<void> {
  return writeTextFile(
    disk,
    { directory, name: MANIFEST_NAME },
    `${JSON.stringify(manifest, undefined, 2)}\n`,
  )
}

/** Reads the manifest, and checks every file against its hash. @throws RefusedError, DiskError */
export async function readIntactBackup(disk: Disk, directory: string): Promise<Manifest> {
  const text = await readTextFile(disk, `${directory}/${MANIFEST_NAME}`, MAX_MANIFEST_BYTES)
  if (text === undefined)
    throw new RefusedError(
      `${directory} has no ${MANIFEST_NAME}, so it is not a backup or was never finished`,
    )
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), text)
  if (!result.success)
    throw new RefusedError(
      `${directory}/${MANIFEST_NAME} is damaged or comes from a later version: ${result.issues[0].message}`,
    )
  const present = new Set(await listFiles(directory))
  const faults: string[] = []
  for (const { name, sha256 } of result.output.files) {
    if (!present.has(name)) faults.push(`${name} is missing`)
    else if ((await hashFile(`${directory}/${name}`)) !== sha256) faults.push(`${name} has changed`)
  }
  if (faults.length > 0)
    throw new RefusedError(`the backup ${directory} is damaged: ${faults.join(', ')}. Use another one`)
  return result.output
}
