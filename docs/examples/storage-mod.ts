import { warn } from 'node:console'
import { existsSync, readFileSync } from 'node:fs'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import {
  type MeshNode,
  type NewAnchor,
  type RegistryDelegate,
  type StateVersion,
  SyncAwareAnchorRegistry,
  SyncAwarePersistence,
} from 'silo-mesh'

/** The mod's two files, as it has always written them. Only `revision` and `version` are new. */
interface AnchorFile {
  anchors: Record<string, Omit<NewAnchor, 'id'>>
  revision?: number
}

interface TitleFile {
  titles: Titles
  version?: StateVersion | undefined
}

/** A removed title stays as null, because a merge could not tell a missing entry from a new one. */
type Titles = Record<string, { text: string | null; editedAt: number }>

/** A file that cannot be understood is an error. If it passed for empty, that would count as the deletion of everything. */
function readJson<Contents>(path: string, field: keyof Contents & string): Contents | undefined {
  if (!existsSync(path)) return undefined
  try {
    // Trimming also removes the byte order mark that some editors add.
    const contents = JSON.parse(readFileSync(path, 'utf8').trim())
    if (Object.values(contents[field]).every((row) => row instanceof Object)) return contents
    throw new TypeError('an entry is no object')
  } catch (cause) {
    throw new Error(`the ${field} in ${path} cannot be read, so repair that file: ${cause}`, { cause })
  }
}

async function writeJson(path: string, contents: AnchorFile | TitleFile): Promise<void> {
  await writeFile(`${path}.new`, JSON.stringify(contents), { flush: true })
  await rename(`${path}.new`, path)
}

/** Writes a file once for a burst of changes. */
class Saver {
  #timer: NodeJS.Timeout | undefined
  #last: Promise<void> = Promise.resolve()
  #isQueued = false

  constructor(private readonly write: () => Promise<void>) {}

  soon(): void {
    this.#timer ??= setTimeout(() => this.now().catch((error) => warn(`not saved: ${error}`)), 1_000)
  }

  now(): Promise<void> {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#isQueued) return this.#last
    this.#isQueued = true
    const write = () => {
      this.#isQueued = false
      return this.write()
    }
    this.#last = this.#last.then(write, write)
    return this.#last
  }
}

/** Shares the anchors of this server's world, including those from before the mesh. */
export async function openAnchors(node: MeshNode, folder: string, world: string) {
  const path = join(folder, 'anchors.json')
  const file = readJson<AnchorFile>(path, 'anchors') ?? { anchors: {} }
  const saver = new Saver(() => writeJson(path, file))
  // The calls come one at a time, so waiting for the file in each would write it once for every row. The mesh has each change, and
  // repeats after a crash whatever the stored revision does not cover.
  const table: RegistryDelegate<NewAnchor & { id: string }> = {
    ids: () => Object.keys(file.anchors),
    revision: () => file.revision,
    register({ id, ...anchor }, revision) {
      file.anchors[id] = anchor
      file.revision = revision
      saver.soon()
    },
    unregister(id, revision) {
      delete file.anchors[id]
      file.revision = revision
      saver.soon()
    },
  }
  // The game's own calls do wait for the file. A crash could otherwise bring back an anchor that a player has seen go.
  class SavedAnchors extends SyncAwareAnchorRegistry {
    override register(...call: Parameters<SyncAwareAnchorRegistry['register']>) {
      return super.register(...call).finally(() => saver.now())
    }

    override unregister(...call: Parameters<SyncAwareAnchorRegistry['unregister']>) {
      return super.unregister(...call).finally(() => saver.now())
    }

    override close() {
      return super.close().finally(() => saver.now())
    }
  }
  const anchors: SyncAwareAnchorRegistry = new SavedAnchors(node, table, {
    adopt: {
      table: node.identity.serverId,
      rows: () => Object.entries(file.anchors).map(([id, anchor]) => ({ ...anchor, id })),
    },
    worlds: [world],
    onKept: ({ id, reason, error }) => warn(`anchor ${id} is not shared: ${error?.message ?? reason}`),
  })
  await anchors.caughtUp()
  await saver.now()
  return anchors
}

/** The later edit of each title wins. The text decides a tie, so that every server gets the same result. */
function mergeTitles(local: Titles, remote: Titles): Titles {
  const edits = [...Object.entries(local), ...Object.entries(remote)]
  edits.sort(([, a], [, b]) => a.editedAt - b.editedAt || (String(a.text) < String(b.text) ? -1 : 1))
  return Object.fromEntries(edits)
}

/** Shares the titles of storages, and merges those that each server had before. */
export async function openTitles(node: MeshNode, folder: string) {
  const path = join(folder, 'titles.json')
  const persistence = new SyncAwarePersistence<Titles>({
    provider: node.provider,
    serverId: node.identity.serverId,
    key: 'titles',
    local: {
      async load() {
        const file = readJson<TitleFile>(path, 'titles')
        return file && { state: file.titles, version: file.version }
      },
      save: ({ state, version }) => writeJson(path, { titles: state, version }),
    },
    codec: {
      // Sorting gives equal states equal bytes.
      encode: (titles) => Buffer.from(JSON.stringify(Object.entries(titles).sort())),
      decode: (bytes) => Object.fromEntries(JSON.parse(new TextDecoder().decode(bytes))),
    },
    resolver: { resolve: mergeTitles },
  })
  const loaded = await persistence.load()
  for (const problem of loaded.problems) warn(`titles: ${problem}`)
  let titles = loaded.state ?? {}

  /** Call this from the game's autosave too, since it also fetches the edits of other servers. */
  async function save(): Promise<void> {
    const { state, problems } = await persistence.save(titles, { current: () => titles })
    titles = state!
    for (const problem of problems) warn(`titles: ${problem}`)
  }

  /** The title is set even if this rejects, as it does beyond 64 waiting saves, and the next save stores it. */
  function set(storage: string, text: string | null): Promise<void> {
    const editedAt = Math.max(Date.now(), (titles[storage]?.editedAt ?? 0) + 1)
    titles = { ...titles, [storage]: { text, editedAt } }
    return save()
  }

  return { get: (storage: string) => titles[storage]?.text ?? undefined, set, save }
}
