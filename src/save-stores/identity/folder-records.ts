import { join } from 'node:path'
import { withoutPassword } from '../../base/model/database-url/place.js'
import { DiskError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { readTextFile, removeIfThere, writeTextFile } from '../../base/util/text-file.js'
import { linkFile } from '../../platform/real-disk.js'
import { FILE_OF_RECORD } from './place.js'
import type { StoreRecords } from './store-records.js'

const MAX_FILE_BYTES = 4_096

/** Keeps the records of a folder of saves in files. A folder that is missing may be created, or the preceding read would have failed. */
export function folderRecords(environment: Environment, root: string): StoreRecords {
  return {
    async read(name, initial) {
      const file = FILE_OF_RECORD[name]
      const read = () => readTextFile(environment.disk, join(root, file), MAX_FILE_BYTES)
      const text = (await read()) ?? (initial && (await create(environment, root, file, initial).then(read)))
      return { place: `the folder ${withoutPassword(root)}`, text: text?.trim() }
    },
  }
}

/** Unlike a rename, a link fails if the name is taken, so servers that race all end up with the first one's text. */
async function create(
  { disk, random }: Environment,
  root: string,
  file: string,
  text: string,
): Promise<void> {
  const draft = `${file}.${Buffer.from(random.bytes(8)).toString('hex')}.tmp`
  try {
    await disk.makeDirectory(root)
    await writeTextFile(disk, { directory: root, name: draft }, `${text}\n`)
    await linkFile(join(root, draft), join(root, file)).finally(() => removeIfThere(disk, join(root, draft)))
    await disk.syncDirectory(root)
  } catch (error) {
    // Another server may be first, and the folder may be read-only or have no hard links. The next read shows the outcome.
    if (!(error instanceof DiskError)) throw error
  }
}
