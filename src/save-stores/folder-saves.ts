import { join, resolve } from 'node:path'
import { withoutPassword } from '../base/model/database-url/place.js'
import { FileNotFoundError, InvalidArgumentError, SaveDamagedError } from '../base/model/errors.js'
import { contentHash } from '../base/util/content-hash.js'
import { namesInDirectory } from '../platform/real-disk.js'
import { createRealEnvironment } from '../platform/real-environment.js'
import { parseSaveMark } from '../saves/core/save-mark.js'
import { Creation, type SaveStoresOptions, settingsOf } from './creation.js'
import { folderCutsOf } from './cuts/folder-cuts.js'
import { FolderHistory } from './earlier/folder-history.js'
import { FileSlot, SAVE_FILE } from './file-slot.js'
import { folderRecords } from './identity/folder-records.js'
import { folderTokens } from './identity/folder-tokens.js'
import { saveFile } from './save-file.js'
import { isMoved, type ListedSave, type OwnSlot } from './save-slot.js'
import { type ArchivingSaveStores, saveStores } from './save-stores.js'

const MAX_FILE_NAME_BYTES = 255
export const DIRECTORY_NAME = /^([\w-]{1,40})-[0-9a-f]{32}$/
const FORMER_SUFFIX = '.json'

/**
 * Keeps saves in a folder that the servers of one machine share, and creates it if it is missing at first. It must be on
 * a local file system, and not on NFS or SMB. A file `<id>.json` that `saveFile` has left in that folder is carried over.
 * The store takes no lock, and its concurrent writes are tested only on Linux. Folders side by side commit deals
 * together, so move or copy them only together and under their names. A save has at most 256 MB. A deleted one leaves
 * a file with the mark `moved:deleted`, which may be removed while no server runs.
 * @throws InvalidArgumentError
 */
export function folderSaves(path: string, options: SaveStoresOptions = {}): ArchivingSaveStores {
  if (typeof path !== 'string' || path === '') throw new InvalidArgumentError('folderSaves: a path expected')
  const root = resolve(path)
  const { create, retention } = settingsOf('folderSaves', options)
  const folder = new SaveFolder(root, new Creation(`the folder ${withoutPassword(root)}`, create))
  const cuts = folderCutsOf(createRealEnvironment(), root)
  return saveStores({
    slotOf: (id) => folder.slotOf(id),
    jointOf: (id) => ({ store: cuts, address: folder.fileOf(id) }),
    tokens: folderTokens(createRealEnvironment().disk, root),
    records: folderRecords(createRealEnvironment(), root),
    list: (_signal, withStates) => folder.list(withStates),
    history: new FolderHistory(createRealEnvironment(), join(root, 'earlier'), directoryNameOf),
    retention,
    formerStoresOf: (id) => formerFileNamesOf(id).map((name) => saveFile(join(root, name))),
  })
}

class SaveFolder {
  private readonly environment = createRealEnvironment()

  constructor(
    private readonly root: string,
    private readonly creation: Creation,
  ) {}

  fileOf(id: string): FileSlot {
    const directory = join(this.root, directoryNameOf(id))
    return new FileSlot(this.environment, directory, legiblePartOf(id) === id ? undefined : id)
  }

  slotOf(id: string): OwnSlot {
    const slot = this.fileOf(id)
    const changing = async (change: () => Promise<boolean>) => {
      await this.exists()
      const isDone = await change()
      this.creation.wasUsed = true
      return isDone
    }
    return {
      read: async () => {
        const save = await slot.read()
        if (save) this.creation.wasUsed = true
        else await this.exists()
        return save
      },
      readRaw: () => slot.readRaw(),
      swap: (expected, save, signal) => changing(() => slot.swap(expected, save, signal)),
      remove: (expected, signal) => changing(() => slot.remove(expected, signal)),
    }
  }

  async *list(withStates: boolean): AsyncIterable<ListedSave> {
    if (!(await this.exists())) return
    // A former file may have two spellings, whereas an id has only one directory.
    const former = new Set<string>()
    for await (const name of namesInDirectory(this.root)) {
      const isFormer = name.endsWith(FORMER_SUFFIX)
      if (!isFormer && !DIRECTORY_NAME.test(name)) continue
      const save = await (isFormer ? this.inFormerFile(name) : this.inDirectory(name, withStates))
      if (!save || former.has(save.id)) continue
      if (isFormer) former.add(save.id)
      yield save
    }
  }

  /**
   * A file of an earlier version has no id. If the name has lost characters, the scope in the mark usually has them.
   * A search of all states must know that it has missed a save without an id, and so gets it as a damaged one under this name.
   */
  private async inDirectory(name: string, withStates: boolean): Promise<ListedSave | undefined> {
    if (withStates) await new FileSlot(this.environment, join(this.root, name)).completeCut()
    const save = await this.peek(join(name, SAVE_FILE))
    if (!save) return undefined
    const scope = parseSaveMark(save.mark)?.checkpoint.scope
    const candidates = [DIRECTORY_NAME.exec(name)![1], save.id, scope, scope?.slice(scope.indexOf(':') + 1)]
    const id = candidates.find(
      (each): each is string => typeof each === 'string' && directoryNameOf(each) === name,
    )
    if (id !== undefined) return { id, mark: save.mark, state: save.state }
    if (isMoved(save)) return undefined
    this.environment.warn?.(
      `The save in ${withoutPassword(join(this.root, name))} does not name its id, and is listed only after its next write.`,
    )
    const state = () => {
      throw new SaveDamagedError(name, 'it does not name its id')
    }
    return withStates ? { id: name, isIdLost: true, mark: null, state } : undefined
  }

  /** A former file counts only for an id without a save of its own. */
  private async inFormerFile(name: string): Promise<ListedSave | undefined> {
    const id = decodeName(name.slice(0, -FORMER_SUFFIX.length))
    if (!id || !formerFileNamesOf(id).includes(name)) return undefined
    const save = await this.peek(name)
    if (!save || (await this.peek(join(directoryNameOf(id), SAVE_FILE)))) return undefined
    return { id, mark: save.mark, state: save.state }
  }

  /** Reads a save for a listing. A damaged one is listed too, and throws when its state is asked for. */
  private async peek(path: string): Promise<(Omit<ListedSave, 'id'> & { id?: unknown }) | undefined> {
    try {
      const save = await saveFile(join(this.root, path)).read<unknown>()
      return save && { ...save, state: () => save.state }
    } catch (error) {
      if (!(error instanceof SaveDamagedError)) throw error
      const state = () => {
        throw error
      }
      return { state, mark: null }
    }
  }

  /** @throws SaveCallbackError if the folder is missing, and may not be created */
  private async exists(): Promise<boolean> {
    const mayBeNew = this.creation.isAllowed
    try {
      await (await this.environment.disk.openRead(this.root)).close()
      this.creation.wasUsed = true
      return true
    } catch (error) {
      if (!(error instanceof FileNotFoundError)) throw error
      if (!mayBeNew) throw this.creation.missingError(error)
      return false
    }
  }
}

function legiblePartOf(id: string): string {
  return id.replace(/[^\w-]/g, '_').slice(0, 40)
}

/** The first part is for people. The hash keeps ids apart on file systems that fold case or normalise accents. */
export function directoryNameOf(id: string): string {
  return `${legiblePartOf(id)}-${contentHash(id).slice(0, 32)}`
}

/** The plain id is left out if it could lead out of the folder, or be the encoded form of another id. */
function formerFileNamesOf(id: string): string[] {
  const stems = new Set([encodeURIComponent(id)])
  if (!/[/\\%]/.test(id)) stems.add(id)
  return [...stems]
    .map((stem) => stem + FORMER_SUFFIX)
    .filter((name) => Buffer.byteLength(name) <= MAX_FILE_NAME_BYTES)
}

function decodeName(stem: string): string | undefined {
  try {
    return decodeURIComponent(stem)
  } catch {
    return undefined
  }
}
