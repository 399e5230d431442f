import { dirname, join } from 'node:path'
import { FileNotFoundError, SaveDamagedError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { decodeText } from '../../base/util/decode-text.js'
import { removeIfThere } from '../../base/util/text-file.js'
import type { RawSave } from '../../items/saves/save-archive.js'
import type { StoredSave } from '../../items/saves/save-options.js'
import { encodeSaveFile, parseSaveFile, readSaveFile } from '../save-format.js'
import { DELETED, type OwnSlot, type SerialisedSave } from './save-slot.js'

export const SAVE_FILE = 'save.json'
const ATTEMPT_SUFFIX = '.attempt'
const MAX_PAUSE_MS = 250
/** Stands for the mark of a file that is too damaged to show it. */
const ILLEGIBLE = 'illegible'
const LEADING_MARK = /^\s*\{\s*"mark"\s*:\s*("(?:[^"\\]|\\.)*")/

/**
 * Compares and swaps a file without a lock, which a frozen process could hold for ever.
 *
 * An attempt creates a file with a unique name, deletes those of all other attempts, checks the stored mark, and renames
 * its file over the save. Of two attempts, the one that created its file later finds the other's. It either deletes
 * that file, so that the other's rename fails, or comes too late and then reads the other's mark. So no two attempts
 * replace the same save. Each save has its own directory, which keeps the listing short.
 */
export class FileSlot implements OwnSlot {
  private readonly file: string

  constructor(
    private readonly environment: Environment,
    private readonly directory: string,
    /** The id to store in the file, if the name of the directory does not show it. */
    private readonly id?: string,
  ) {
    this.file = join(directory, SAVE_FILE)
  }

  async read(): Promise<StoredSave<unknown> | undefined> {
    const { disk } = this.environment
    const bytes = await readSaveFile(disk, this.file)
    if (!bytes) return undefined
    // A session takes what it reads as durable, but the writer may have died between its rename and its sync.
    await disk.syncDirectory(this.directory)
    const { mark, state } = parseSaveFile(bytes, this.file)
    return mark === DELETED.mark ? undefined : { state, mark }
  }

  async readRaw(): Promise<RawSave | undefined> {
    const bytes = await readSaveFile(this.environment.disk, this.file)
    return bytes && { bytes, mark: this.markIn(bytes) }
  }

  async swap(expected: string | null, { json, mark }: SerialisedSave, signal: AbortSignal): Promise<boolean> {
    const { disk, random } = this.environment
    const id = this.id === undefined || mark === DELETED.mark ? '' : `"id":${JSON.stringify(this.id)},`
    const bytes = encodeSaveFile(`{"mark":${JSON.stringify(mark)},${id}"state":${json}}`, this.file)
    for (let pauseMs = 4; ; pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)) {
      await disk.makeDirectory(this.directory)
      // Another process may have made the directory, and not yet synced its name.
      if (expected === null) await disk.syncDirectory(dirname(this.directory))
      const outcome = await this.attempt(expected, bytes)
      if (outcome !== 'displaced') return outcome === 'swapped'
      await this.pause(random.uniform() * pauseMs)
      signal.throwIfAborted()
    }
  }

  /** Only a rename can be fenced. Unlinking the file could hit a save that another process has just stored. */
  remove(expected: string | null, signal: AbortSignal): Promise<boolean> {
    return this.swap(expected, { json: JSON.stringify(DELETED.state), mark: DELETED.mark }, signal)
  }

  private async attempt(
    expected: string | null,
    bytes: Uint8Array,
  ): Promise<'swapped' | 'refused' | 'displaced'> {
    const { disk, random } = this.environment
    const name = Buffer.from(random.bytes(12)).toString('hex') + ATTEMPT_SUFFIX
    const path = join(this.directory, name)
    try {
      const file = await disk.openAppend(path)
      await file.append([bytes], { durable: true }).finally(() => file.close())
      for (const other of await disk.list(this.directory))
        if (other !== name && other.endsWith(ATTEMPT_SUFFIX))
          await removeIfThere(disk, join(this.directory, other))
      if (!(await this.holds(expected))) return 'refused'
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

  private async holds(expected: string | null): Promise<boolean> {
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
      return JSON.parse(LEADING_MARK.exec(decodeText(bytes).text)?.[1] ?? '')
    } catch {
      return ILLEGIBLE
    }
  }

  private async pause(ms: number): Promise<void> {
    const letProcessEnd = this.environment.keepProcessAlive()
    await new Promise<void>((resolve) => this.environment.scheduler.after(ms, resolve))
    letProcessEnd()
  }
}
