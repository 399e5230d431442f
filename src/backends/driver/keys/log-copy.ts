import type { WireTuple } from '../../../base/codec/wire-value.js'
import type { JournalPosition } from '../../../base/model/brand.js'
import { SiloMeshError } from '../../../base/model/errors.js'
import type { Scheduler } from '../../../base/ports/environment.js'
import { nextTurn } from '../../../base/util/next-turn.js'
import { committedState } from '../../../consensus/group/committed-state.js'
import type { RaftDisk } from '../../../consensus/group/raft-disk.js'
import { FIRST_EPOCH, type GroupRecord, pieceToRecord } from '../../../consensus/group/raft-records.js'
import { RAFT_SIZES } from '../../../consensus/group/raft-sizes.js'
import { piecesOf, type SnapshotImage, takeImage } from '../../../consensus/group/snapshot-image.js'
import { groupAt, type Home } from '../../../consensus/home/core/home.js'
import { BACKEND_GROUP } from '../../../consensus/home/core/other-homes.js'
import type { StateMachine } from '../../../consensus/kv/state-machine.js'
import type { LogCommand } from '../core/log-command.js'

const NOBODY = { voters: [], learners: [] }

/** Names the last command of a log, and by that everything before it. */
export interface LogEnd {
  readonly index: number
  readonly term: number
}

/** How the journal records that it has a copy of the log of a backend. */
export function backendGroup(home: Home, start: LogEnd): GroupRecord {
  return {
    groupId: groupAt(BACKEND_GROUP, home),
    epoch: FIRST_EPOCH,
    node: BACKEND_GROUP,
    start: { ...start, configuration: NOBODY },
  }
}

export interface LogCopyOptions {
  readonly home: Home
  readonly disk: RaftDisk
  readonly scheduler: Pick<Scheduler, 'soon'>
  readonly append: (records: readonly Uint8Array[]) => JournalPosition
  readonly whenDurable: (position: JournalPosition) => Promise<void>
}

/**
 * This server's journalled copy of a backend's log, stored as Raft log records. With it the server can read its
 * strong keys after a restart while the backend is down, and restore what the backend has lost.
 */
export class LogCopy {
  /** The keys have moved: the journal belongs to the next home. */
  isClosed = false
  private bytes = 0
  private isCompacting = false
  /** The journal was full and is missing part of the copy. */
  private isUnwritten = false

  constructor(private readonly options: LogCopyOptions) {
    const { disk } = options
    if (disk.group.groupId !== groupAt(BACKEND_GROUP, options.home)) this.clear()
  }

  /** Builds the state that results from the copy. */
  machine(): StateMachine {
    return committedState(this.options.disk)
  }

  /** The position just before the first retained command. */
  get start(): LogEnd {
    return this.options.disk.restored(BACKEND_GROUP).snapshot
  }

  /** The state at `start`. */
  get snapshot(): Uint8Array | undefined {
    return this.options.disk.image?.bytes
  }

  get end(): LogEnd {
    return this.commands.at(-1) ?? this.start
  }

  /** The command or the snapshot that ends at an index; undefined when it is not here any more. */
  endAt(index: number): LogEnd | undefined {
    const { start } = this
    return index === start.index ? start : this.commands[index - start.index - 1]
  }

  after(index: number): readonly LogCommand[] {
    return this.commands.slice(Math.max(0, index - this.start.index))
  }

  add(commands: readonly LogCommand[]): void {
    for (const { data } of commands) this.bytes += data.length
    const { index: commit } = commands.at(-1)!
    this.write(this.options.disk.persist({ term: 1, vote: undefined, commit }, commands))
  }

  /** Discards the copy, because the backend has a different history. */
  clear(): void {
    const group = backendGroup(this.options.home, { index: 0, term: 0 })
    this.write([this.options.disk.enterGroup(group)])
    this.bytes = 0
  }

  /** Replaces the whole copy with a snapshot from the backend. */
  replace({ index, term }: LogEnd, bytes: Uint8Array): void {
    this.clear()
    this.options.disk.setImage({ metadata: { index, term, configuration: NOBODY }, bytes }, true)
    this.write([...this.options.disk.records()])
  }

  /** Takes a snapshot of the state, labelled with the given log position, which defaults to the end of the copy. */
  image(machine: StateMachine, { index, term }: LogEnd = this.end): Promise<SnapshotImage> {
    const turn = () => nextTurn(this.options.scheduler)
    return takeImage(
      { snapshot: () => atIndex(machine.snapshot(), index) },
      { index, term, configuration: NOBODY },
      turn,
    )
  }

  /** Replaces old commands by a snapshot when they take much more space than that. */
  async compact(machine: StateMachine): Promise<void> {
    const { append, disk, whenDurable } = this.options
    const due = Math.max(RAFT_SIZES.compactLogBytes, 2 * (disk.image?.bytes.length ?? 0))
    if (this.isCompacting || this.bytes < due) return
    this.isCompacting = true
    this.bytes = 0
    try {
      const image = await this.image(machine)
      if (this.isClosed) return
      await whenDurable(append([...piecesOf(image, false)].map(pieceToRecord)))
      // The history may have been replaced meanwhile.
      if (!this.isClosed && this.endAt(image.metadata.index)?.term === image.metadata.term)
        disk.setImage(image, false)
    } finally {
      this.isCompacting = false
    }
  }

  /**
   * Journals the records. If the journal is full, the whole copy is written with the next records. The backend holds
   * the commands meanwhile.
   */
  private write(records: readonly Uint8Array[]): void {
    const { append, disk } = this.options
    try {
      append(this.isUnwritten ? [...disk.records()] : records)
      this.isUnwritten = false
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      this.isUnwritten = true
    }
  }

  /** Nothing but commands is ever written here. */
  private get commands(): readonly LogCommand[] {
    return this.options.disk.restored(BACKEND_GROUP).entries as readonly LogCommand[]
  }
}

/** Rewrites the applied index in a snapshot's header tuple. */
function* atIndex(tuples: Iterable<WireTuple>, index: number): Iterable<WireTuple> {
  let isHeader = true
  for (const tuple of tuples) {
    const [kind, version, , revision] = tuple
    yield isHeader ? [kind!, version!, index, revision!] : tuple
    isHeader = false
  }
}
