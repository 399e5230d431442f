import { join } from 'node:path'
import { FileNotFoundError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { grouped } from '../../base/util/grouped.js'
import { removeIfThere, writeTextFile } from '../../base/util/text-file.js'
import { encodeSaveFile, readSaveFile } from '../save-format.js'
import {
  type CopyKey,
  type CopyOfSave,
  type ListedCopy,
  type SaveHistory,
  type Timeline,
  timelineOf,
} from './save-history.js'

/** Also matches the temporary file that a crash has left, so that it expires and is deleted with the copies. */
const FILE_NAME = /^(\d+)-([0-9a-f]+)\.json(.*)$/
const fileNameOf = ({ id, timeMs }: ListedCopy) => `${timeMs}-${id}.json`

/** Keeps each copy in a file `<time>-<id>.json`, in one directory for each save. */
export class FolderHistory implements SaveHistory {
  constructor(
    private readonly environment: Pick<Environment, 'disk'>,
    private readonly root: string,
    private readonly directoryNameOf: (id: string) => string,
  ) {}

  async add(copies: readonly CopyOfSave[]): Promise<void> {
    const { disk } = this.environment
    for (const copy of copies) {
      const [directory, name] = [this.directoryOf(copy.saveId), fileNameOf(copy)]
      await disk.makeDirectory(directory)
      await writeTextFile(disk, { directory, name }, encodeSaveFile(copy.json, join(directory, name)))
    }
  }

  async list(ids: readonly string[]): Promise<Map<string, ListedCopy[]>> {
    const listed = new Map<string, ListedCopy[]>()
    for (const id of ids) {
      const whole = (await this.filesIn(this.directoryOf(id))).filter(({ isWhole }) => isWhole)
      listed.set(id, whole)
    }
    return listed
  }

  async remove(copies: readonly CopyKey[]): Promise<void> {
    for (const [saveId, surplus] of grouped(copies, (copy) => copy.saveId))
      await this.removeWhere(saveId, (copy) => surplus.some(({ id }) => id === copy.id))
  }

  clear(id: string): Promise<void> {
    return this.removeWhere(id, () => true)
  }

  async timeline(signal: AbortSignal): Promise<Timeline> {
    const times: number[] = []
    for await (const { timeMs } of this.allFiles(signal)) times.push(timeMs)
    return timelineOf(times)
  }

  async expire(beforeMs: number, signal: AbortSignal): Promise<void> {
    for await (const { path, timeMs } of this.allFiles(signal))
      if (timeMs < beforeMs) await removeIfThere(this.environment.disk, path)
  }

  async read(id: string, copy: ListedCopy): Promise<string | undefined> {
    const bytes = await readSaveFile(this.environment.disk, join(this.directoryOf(id), fileNameOf(copy)))
    return bytes && Buffer.from(bytes).toString()
  }

  private async removeWhere(id: string, isSurplus: (copy: ListedCopy) => boolean): Promise<void> {
    const surplus = (await this.filesIn(this.directoryOf(id))).filter(isSurplus)
    for (const { path } of surplus) await removeIfThere(this.environment.disk, path)
    if (surplus.length > 0) await this.environment.disk.syncDirectory(this.directoryOf(id))
  }

  private directoryOf(id: string): string {
    return join(this.root, this.directoryNameOf(id))
  }

  private async *allFiles(signal: AbortSignal) {
    for (const name of await this.namesIn(this.root)) {
      signal.throwIfAborted()
      yield* await this.filesIn(join(this.root, name))
    }
  }

  private async filesIn(directory: string) {
    return (await this.namesIn(directory)).flatMap((name) => {
      const [, time, id, rest] = FILE_NAME.exec(name) ?? []
      return id ? [{ id, timeMs: Number(time), isWhole: rest === '', path: join(directory, name) }] : []
    })
  }

  private namesIn(directory: string): Promise<string[]> {
    return this.environment.disk.list(directory).catch((error: unknown) => {
      if (error instanceof FileNotFoundError) return []
      throw error
    })
  }
}
