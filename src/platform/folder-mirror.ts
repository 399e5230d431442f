import { copyFileSync, lstatSync, mkdirSync, readdirSync, rmSync, type Stats, statSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { toDiskError } from './disk-errors.js'

/** File systems round their times, the coarsest to two seconds, so an entry that is younger may change again unnoticed. */
const TIME_GRAIN_MS = 2_000
const ENTRIES_PER_TURN = 1_000

/** What was copied from one path. */
interface Mirrored {
  /** Undefined if the entry was too young for its time to prove anything. */
  readonly version: string | undefined
  /** Undefined for a file. */
  readonly children: Map<string, Mirrored> | undefined
}

/**
 * Copies a folder that is in use, and later brings the copy up to date with one `stat` for each entry that has not changed.
 * The calls are synchronous, because they take a third of the time that the thread pool needs.
 */
export class FolderMirror {
  /** The links that led nowhere, and so were left out. */
  readonly danglingLinks = new Set<string>()
  private root: Mirrored | undefined
  private entries = 0

  constructor(
    private readonly from: string,
    private readonly to: string,
    private readonly signal: AbortSignal,
    /** Is asked about each entry of a directory that is new or has changed. */
    private readonly isLeftOut: (directory: string, name: string) => boolean = () => false,
  ) {}

  /** @throws DiskError, and the reason of the signal */
  async update(onProgress: (share: number) => void = () => {}): Promise<void> {
    const pass = this.visit(this.from, this.to, this.root, onProgress)
    try {
      if (!statSync(this.from).isDirectory()) readdirSync(this.from)
      let step = pass.next()
      for (; !step.done; step = pass.next()) {
        await setImmediate()
        this.signal.throwIfAborted()
      }
      this.root = step.value
    } catch (error) {
      throw this.signal.aborted ? error : toDiskError('copy', this.from, error)
    }
  }

  private *visit(
    from: string,
    to: string,
    before: Mirrored | undefined,
    onProgress?: (share: number) => void,
  ): Generator<void, Mirrored | undefined> {
    if (++this.entries % ENTRIES_PER_TURN === 0) yield
    const stats = statSync(from, { throwIfNoEntry: false })
    if (!stats && lstatSync(from, { throwIfNoEntry: false })?.isSymbolicLink()) this.danglingLinks.add(from)
    const isDirectory = stats?.isDirectory() === true
    const known = before && isDirectory === (before.children !== undefined) && stats ? before : undefined
    if (before && !known) rmSync(to, { recursive: true, force: true })
    if (!stats || !(isDirectory || stats.isFile())) return undefined
    const version = versionOf(stats)
    const isSame = version !== undefined && version === known?.version
    if (!isDirectory)
      return isSame ? known : unlessGone(() => copyFileSync(from, to), { version, children: undefined })

    if (!known) mkdirSync(to, { recursive: true, mode: 0o700 })
    const children = known?.children ?? new Map<string, Mirrored>()
    const names = new Set(children.keys())
    if (!isSame)
      unlessGone(() => {
        // The root of a volume has a `lost+found`, which only the superuser may read.
        for (const name of readdirSync(from))
          if (name !== 'lost+found' && !this.isLeftOut(from, name)) names.add(name)
      }, undefined)
    let done = 0
    for (const name of names) {
      const child = yield* this.visit(join(from, name), join(to, name), children.get(name))
      if (child) children.set(name, child)
      else children.delete(name)
      onProgress?.(++done / names.size)
    }
    return { version, children }
  }
}

function versionOf({ ctimeMs, ino, size }: Stats): string | undefined {
  return Date.now() - ctimeMs < TIME_GRAIN_MS ? undefined : `${ino} ${ctimeMs} ${size}`
}

/** A store's temporary files come and go. */
function unlessGone<Result>(action: () => void, result: Result): Result | undefined {
  try {
    action()
    return result
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}
