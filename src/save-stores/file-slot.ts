import { dirname, join } from 'node:path'
import { FileNotFoundError, SaveDamagedError } from '../base/model/errors.js'
import type { Disk, Environment } from '../base/ports/environment.js'
import { pause } from '../base/util/deadline.js'
import { decodeLeniently } from '../base/util/decode-text.js'
import { removeIfThere } from '../base/util/text-file.js'
import type { StoredSave } from '../saves/save-options.js'
import type { RawSave } from '../saves/writing/save-archive.js'
import { isFound, Ticket } from './cuts/ticket.js'
import { encodeSaveFile, parseSaveFile, readSaveFile } from './save-format.js'
import { DELETED, type OwnSlot, type SerialisedSave } from './save-slot.js'

export const SAVE_FILE = 'save.json'
const ATTEMPT_SUFFIX = '.attempt'
const MAX_PAUSE_MS = 250
/** Stands for the mark of a file that is too damaged to show it. */
const ILLEGIBLE = 'illegible'
const LEADING_MARK = /^\s*\{\s*"mark"\s*:\s*("(?:[^"\\]|\\.)*")/

export type AttemptOutcome = 'swapped' | 'refused' | 'displaced'

/**
 * Compares and swaps a file without a lock, which a frozen process could hold for ever.
 *
 * An attempt creates a file with a unique name, deletes those of all other attempts, checks the stored mark, and renames
 * its file over the save. Of two attempts, the one that created its file later finds the other's. It either deletes
 * that file, so that the other's rename fails, or comes too late and then reads the other's mark. So no two attempts
 * replace the same save. Each save has its own directory, which keeps the listing short. `cuts/folder-cuts.ts` extends this
 * to several saves.
 */
export class FileSlot implements OwnSlot {
  private readonly file: string

  constructor(
    private readonly environment: Environment,
    readonly directory: string,
    /** The id to store in the file, if the name of the directory does not show it. */
    private readonly id?: string,
  ) {
    this.file = join(directory, SAVE_FILE)
  }

  async read(): Promise<StoredSave<unknown> | undefined> {
    const { disk } = this.environment
    await this.completeCut()
    const bytes = await readSaveFile(disk, this.file)
    if (!bytes) return undefined
    // A session takes what it reads as durable, but the writer may have died between its rename and its sync.
    await disk.syncDirectory(this.directory)
    const { mark, state } = parseSaveFile(bytes, this.file)
    return mark === DELETED.mark ? undefined : { state, mark }
  }

  async readRaw(): Promise<RawSave | undefined> {
    await this.completeCut()
    const bytes = await readSaveFile(this.environment.disk, this.file)
    return bytes && { bytes, mark: this.markIn(bytes) }
  }

  async swap(expected: string | null, save: SerialisedSave, signal: AbortSignal): Promise<boolean> {
    const { disk } = this.environment
    const bytes = this.encode(save)
    return retryWhileDisplaced(this.environment, signal, async () => {
      await disk.makeDirectory(this.directory)
      // Another process may have made the directory, and not yet synced its name.
      if (expected === null) await disk.syncDirectory(dirname(this.directory))
      return this.attempt(expected, bytes)
    })
  }

  /**
   * Writes this save's attempt for a *cut*, an atomic write of several saves. Returns whether the stored save has the
   * expected mark or the new one.
   */
  async prepare({ attemptName }: Ticket, expected: string, save: SerialisedSave): Promise<boolean> {
    if (!(await isFound(this.displaceOthers(attemptName, this.encode(save))))) return false
    if (!(await this.hasMark(expected)) && !(await this.hasMark(save.mark))) return false
    await this.environment.disk.syncDirectory(this.directory)
    return true
  }

  /** Completes or deletes the attempt of a cut whose outcome is final, unless somebody else has. */
  async conclude({ attemptName }: Ticket, isCommitted: boolean): Promise<void> {
    const { disk } = this.environment
    const path = join(this.directory, attemptName)
    if (!isCommitted) return removeIfThere(disk, path)
    await isFound(disk.rename(path, this.file))
    await disk.syncDirectory(this.directory)
  }

  /** Renames the attempt of a committed cut over the save, in case its writer has died before it could. */
  async completeCut(): Promise<void> {
    const { disk } = this.environment
    const names = await disk.list(this.directory).catch((error: unknown) => {
      if (error instanceof FileNotFoundError) return []
      throw error
    })
    for (const name of names) {
      const ticket = Ticket.of(disk, this.directory, name)
      if (ticket && (await ticket.isCommitted())) await this.conclude(ticket, true)
    }
  }

  /**
   * Replaces the save with a tombstone. Unlinking the file is unconditional, and could hit a save that another process
   * has just stored.
   */
  remove(expected: string | null, signal: AbortSignal): Promise<boolean> {
    return this.swap(expected, { json: JSON.stringify(DELETED.state), mark: DELETED.mark }, signal)
  }

  private async attempt(expected: string | null, bytes: Uint8Array): Promise<AttemptOutcome> {
    const { disk, random } = this.environment
    const name = Buffer.from(random.bytes(12)).toString('hex') + ATTEMPT_SUFFIX
    const path = join(this.directory, name)
    try {
      await this.displaceOthers(name, bytes)
      if (!(await this.hasMark(expected))) return 'refused'
      await disk.rename(path, this.file)
    } catch (error) {
      if (error instanceof FileNotFoundError) return 'displaced'
      throw error
    } finally {
      await removeIfThere(disk, path)
    }
    await disk.syncDirectory(this.directory)
    return 'swapped'
  }

  /** Creates an attempt, and sees to it that no earlier one can replace the save from now on. */
  private async displaceOthers(name: string, bytes: Uint8Array): Promise<void> {
    const { disk } = this.environment
    await createDurably(disk, join(this.directory, name), bytes)
    for (const other of await disk.list(this.directory)) {
      if (other === name) continue
      const ticket = Ticket.of(disk, this.directory, other)
      if (ticket) await this.conclude(ticket, await ticket.decide())
      else if (other.endsWith(ATTEMPT_SUFFIX)) await removeIfThere(disk, join(this.directory, other))
    }
  }

  private encode({ json, mark }: SerialisedSave): Uint8Array {
    const id = this.id === undefined || mark === DELETED.mark ? '' : `"id":${JSON.stringify(this.id)},`
    return encodeSaveFile(`{"mark":${JSON.stringify(mark)},${id}"state":${json}}`, this.file)
  }

  private async hasMark(expected: string | null): Promise<boolean> {
    const bytes = await readSaveFile(this.environment.disk, this.file)
    if (!bytes) return expected === null
    const mark = this.markIn(bytes)
    // An open session replaces a damaged save.
    if (mark === ILLEGIBLE) return expected !== null
    return (mark === DELETED.mark ? null : mark) === expected
  }

  /** The mark comes first in the file, so that a damaged one usually still fences other writers. */
  private markIn(bytes: Uint8Array): string | null {
    try {
      return parseSaveFile(bytes, this.file).mark
    } catch (error) {
      if (!(error instanceof SaveDamagedError)) throw error
    }
    try {
      return JSON.parse(LEADING_MARK.exec(decodeLeniently(bytes))?.[1] ?? '')
    } catch {
      return ILLEGIBLE
    }
  }
}

/** Repeats an attempt that others displace, after random pauses, and returns whether it has swapped. */
export async function retryWhileDisplaced(
  environment: Environment,
  signal: AbortSignal,
  attempt: () => Promise<AttemptOutcome>,
): Promise<boolean> {
  for (let pauseMs = 4; ; pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)) {
    const outcome = await attempt()
    if (outcome !== 'displaced') return outcome === 'swapped'
    const letProcessEnd = environment.keepProcessAlive()
    await pause(environment.scheduler, environment.random.uniform() * pauseMs)
    letProcessEnd()
    signal.throwIfAborted()
  }
}

export async function createDurably(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  const file = await disk.openAppend(path)
  await file.append([bytes], { durable: true }).finally(() => file.close())
}
