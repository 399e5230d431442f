import { basename, dirname, join } from 'node:path'
import { withoutPassword } from '../../base/model/database-url/place.js'
import { FileNotFoundError, SaveCallbackError } from '../../base/model/errors.js'
import type { Disk } from '../../base/ports/environment.js'
import { removeIfThere } from '../../base/util/text-file.js'

/** The subfolder of a store for the tickets of its cuts. */
export const TICKETS = 'silo-mesh-cuts'
export const TICKET_NAME = /^([0-9a-f]{24})\.(?:open|committed)$/
/** The id of a cut, the name of the store that has its ticket, and the version of this protocol. */
const ATTEMPT_NAME = /^([0-9a-f]{24})\.(.+)\.cut1$/s
/** With the rest of an attempt's name, this makes the 255 bytes that file systems allow. */
export const MAX_STORE_NAME_BYTES = 225

/**
 * The commit record of a *cut*, an atomic write of several saves in folders. Renaming this file commits the cut. An
 * *attempt* is the temporary file with one new save. `folder-cuts.ts` describes the protocol.
 */
export class Ticket {
  readonly folder: string
  readonly open: string
  readonly committed: string
  /** The name of this cut's attempt in the directory of each save. */
  readonly attemptName: string

  constructor(
    private readonly disk: Disk,
    store: string,
    id: string,
  ) {
    this.folder = join(store, TICKETS)
    this.open = join(this.folder, `${id}.open`)
    this.committed = join(this.folder, `${id}.committed`)
    this.attemptName = `${id}.${basename(store)}.cut1`
  }

  /** Returns undefined unless this file in the directory of a save is the attempt of a cut. */
  static of(disk: Disk, directory: string, name: string): Ticket | undefined {
    const [, id, store] = ATTEMPT_NAME.exec(name) ?? []
    return id && store ? new Ticket(disk, join(dirname(dirname(directory)), store), id) : undefined
  }

  /** Returns false if somebody has cancelled the cut. */
  async commit(): Promise<boolean> {
    if (!(await isFound(this.disk.rename(this.open, this.committed)))) return false
    await this.disk.syncDirectory(this.folder)
    return true
  }

  /** Cancels the cut unless it has committed, and returns whether it has. */
  async decide(): Promise<boolean> {
    await removeIfThere(this.disk, this.open)
    return this.isCommitted()
  }

  /** Whether the cut has committed. It is false again once the cut is complete and its ticket removed. @throws SaveCallbackError */
  async isCommitted(): Promise<boolean> {
    const { disk, folder } = this
    if (await isFound(disk.openRead(this.committed).then((file) => file.close()))) {
      // The writer may have died between its rename and its sync.
      await disk.syncDirectory(folder)
      return true
    }
    if (await isFound(disk.list(folder))) return false
    throw new SaveCallbackError(
      `a save has an unfinished write ${this.attemptName}, and only ${withoutPassword(folder)} can tell whether that counts; put the folders of saves side by side again, or if that one is gone for good, create it empty`,
    )
  }
}

export function isFound(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    (error: unknown) => {
      if (error instanceof FileNotFoundError) return false
      throw error
    },
  )
}
