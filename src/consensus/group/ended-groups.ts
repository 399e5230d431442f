import { FileNotFoundError } from '../../base/model/errors.js'
import type { Disk, Scheduler } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { removeIfThere } from '../../base/util/text-file.js'
import type { KeyValue } from '../kv/key-value-store.js'
import { MAX_ENDED_GROUPS } from './core/group-advertisement.js'

/** A strong group that this server left because another group in the same mesh prevailed. */
export interface EndedGroup {
  /** Id of the ended group. */
  readonly groupId: string
  /** The id of the prevailing group, or '' if this server does not know it. */
  readonly otherGroupId: string
  /** Wall time at which this server left it, in milliseconds since the Unix epoch. */
  readonly endedAtMs: number
  /** The number of keys that the group held: anchors, transfers and their indexes. */
  readonly entries: number
  /**
   * The file that holds those keys. Undefined on a server without a data directory, which keeps them in memory until
   * it stops.
   */
  readonly file: string | undefined
}

export interface EndedGroupsOptions {
  readonly disk: Disk
  readonly scheduler: Scheduler
  readonly dataDir: string | undefined
  /** Converts an entry to a human-readable form. */
  readonly describe: (entry: KeyValue) => Readonly<Record<string, unknown>>
}

const FORMAT = 'silo-mesh-ended-group'
const VERSION = 1
const PREFIX = 'ended-group-'
const SUFFIX = '.ndjson'
const LINES_A_WRITE = 500
const MAX_HEADER_BYTES = 4096

/** Saves the contents of ended groups to files in the data directory, which an operator may read and remove. */
export class EndedGroups {
  /** The ended groups of a server without a data directory, oldest first. */
  private readonly kept: { readonly group: EndedGroup; readonly entries: readonly KeyValue[] }[] = []

  constructor(private readonly options: EndedGroupsOptions) {}

  /**
   * Writes the file atomically. It is durable when the promise resolves.
   * @throws DiskError, DiskFullError
   */
  async add(group: Omit<EndedGroup, 'entries' | 'file'>, entries: readonly KeyValue[]): Promise<EndedGroup> {
    const { dataDir, disk, scheduler } = this.options
    if (dataDir === undefined) {
      const added = { ...group, entries: entries.length, file: undefined }
      this.kept.push({ group: added, entries })
      if (this.kept.length > MAX_ENDED_GROUPS) this.kept.shift()
      return added
    }
    const name = `${PREFIX}${group.groupId.replace(/[^\w-]/g, '_')}${SUFFIX}`
    const temporary = `${dataDir}/${name}.tmp`
    await removeIfThere(disk, temporary)
    const file = await disk.openAppend(temporary)
    try {
      await file.append([Buffer.from(`${headerLine(group, entries.length)}\n`)], { durable: false })
      for (let start = 0; start < entries.length; start += LINES_A_WRITE) {
        const lines = entries.slice(start, start + LINES_A_WRITE).map((entry) => `${this.line(entry)}\n`)
        await file.append([Buffer.from(lines.join(''))], { durable: false })
        await nextTurn(scheduler)
      }
      await file.append([Buffer.from(`${JSON.stringify({ type: 'end' })}\n`)], { durable: true })
    } finally {
      await file.close()
    }
    await disk.rename(temporary, `${dataDir}/${name}`)
    await disk.syncDirectory(dataDir)
    return { ...group, entries: entries.length, file: `${dataDir}/${name}` }
  }

  /**
   * Lists the ended groups whose files still exist, by name.
   * @throws DiskError
   */
  async list(): Promise<EndedGroup[]> {
    const { dataDir, disk } = this.options
    if (dataDir === undefined) return this.kept.map(({ group }) => group)
    const groups: EndedGroup[] = []
    for (const name of await disk.list(dataDir)) {
      if (!name.startsWith(PREFIX) || !name.endsWith(SUFFIX)) continue
      const group = await readHeader(disk, `${dataDir}/${name}`)
      if (group) groups.push(group)
    }
    return groups
  }

  /** The entries of an ended group that is kept in memory, as one line of JSON each. */
  linesOf(groupId: string): string[] {
    const found = this.kept.find(({ group }) => group.groupId === groupId)
    return found?.entries.map((entry) => this.line(entry)) ?? []
  }

  private line(entry: KeyValue): string {
    return JSON.stringify(this.options.describe(entry))
  }
}

function headerLine(group: Omit<EndedGroup, 'entries' | 'file'>, entries: number): string {
  const { groupId, otherGroupId, endedAtMs } = group
  return JSON.stringify({
    type: 'header',
    format: FORMAT,
    version: VERSION,
    group_id: groupId,
    other_group_id: otherGroupId,
    ended_at_ms: endedAtMs,
    entries,
  })
}

/** Returns undefined if the file has been removed or is not in this format. */
async function readHeader(disk: Disk, path: string): Promise<EndedGroup | undefined> {
  try {
    const file = await disk.openRead(path)
    try {
      const [line = ''] = Buffer.from(await file.read(0, MAX_HEADER_BYTES))
        .toString('utf8')
        .split('\n', 1)
      const header: Record<string, unknown> = JSON.parse(line)
      if (header.format !== FORMAT || header.version !== VERSION) return undefined
      return {
        groupId: String(header.group_id),
        otherGroupId: String(header.other_group_id),
        endedAtMs: Number(header.ended_at_ms),
        entries: Number(header.entries),
        file: path,
      }
    } finally {
      await file.close()
    }
  } catch (error) {
    if (error instanceof FileNotFoundError || error instanceof SyntaxError) return undefined
    throw error
  }
}
