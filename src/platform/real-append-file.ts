import fs from 'node:fs'
import { DiskError } from '../base/model/errors.js'
import type { AppendFile } from '../base/ports/environment.js'
import { attempt, toDiskError } from './disk-errors.js'
import type { FileCalls } from './file-calls.js'

/** Vectors in one call to the kernel: IOV_MAX of Linux and macOS. */
const MAX_VECTORS = 1024
/**
 * Largest durable append that goes through the O_DSYNC descriptor. One thread-pool hop instead of two is
 * 10 to 15 % faster for small groups (measured: 168 against 189 µs); from a mebibyte on the kernel syncs
 * piece by piece, and write + fdatasync was up to twice as fast.
 */
const MAX_SYNCHRONOUS_WRITE_BYTES = 256 * 1024
/**
 * Linux only. macOS needs F_FULLFSYNC to get through the drive's cache, which Node does in fdatasync but
 * O_DSYNC does not; Windows has no such flag.
 */
const SYNCHRONOUS_FLAG = process.platform === 'linux' ? fs.constants.O_DSYNC : undefined

const FILE_MODE = 0o600
const ZEROS = new Uint8Array(64 * 1024)

type Done = (error: DiskError | undefined) => void

/** Appends at an explicit position, so that after a failed write the next one cannot land behind garbage. */
export class RealAppendFile implements AppendFile {
  readonly #calls: FileCalls
  readonly #path: string
  readonly #descriptor: number
  /** A second descriptor for the file, opened with O_DSYNC. */
  readonly #synchronousDescriptor: number | undefined
  #size: number
  /** Something was written that only fdatasync makes durable: O_DSYNC covers no more than its own write. */
  #unsynced = true
  #busy = false
  #closed = false
  /** The file is preallocated with durable zeros from `#size` up to this offset. */
  #reservedEnd = 0
  #reserving = false
  #mayReserve = SYNCHRONOUS_FLAG !== undefined
  /** An operation that waits for the preallocation in progress, so that the zeros cannot overwrite its data. */
  #afterReserving: (() => void) | undefined
  /** The system reports a failed fdatasync only once, so the next append must fail with it. */
  #syncFailure: DiskError | undefined

  private constructor(open: {
    readonly calls: FileCalls
    readonly path: string
    readonly descriptor: number
    readonly synchronous: number | undefined
    readonly size: number
  }) {
    this.#calls = open.calls
    this.#path = open.path
    this.#descriptor = open.descriptor
    this.#synchronousDescriptor = open.synchronous
    this.#size = open.size
  }

  static async open(calls: FileCalls, path: string): Promise<RealAppendFile> {
    const { O_RDWR, O_CREAT } = fs.constants
    const open = (flags: number) => attempt('open', path, () => calls.open(path, flags, FILE_MODE))
    const descriptor = await open(O_RDWR | O_CREAT)
    try {
      const { size } = await attempt('stat', path, () => calls.fstat(descriptor))
      const synchronous = SYNCHRONOUS_FLAG === undefined ? undefined : await open(O_RDWR | SYNCHRONOUS_FLAG)
      return new RealAppendFile({ calls, path, descriptor, synchronous, size })
    } catch (error) {
      // The first error is the one that says what is wrong.
      await calls.close(descriptor).catch(() => undefined)
      throw error
    }
  }

  get size(): number {
    return this.#size
  }

  append(chunks: readonly Uint8Array[], options: { readonly durable: boolean }): Promise<void> {
    return this.#exclusively((done) => {
      const vectors = chunks.filter((chunk) => chunk.length > 0)
      const bytes = bytesOf(vectors)
      if (this.#reserving && this.#size + bytes > this.#reservedEnd)
        this.#afterReserving = () => this.#append(vectors, bytes, options.durable, done)
      else this.#append(vectors, bytes, options.durable, done)
    })
  }

  #append(vectors: readonly Uint8Array[], bytes: number, durable: boolean, done: Done): void {
    if (this.#syncFailure !== undefined) {
      const failure = this.#syncFailure
      this.#syncFailure = undefined
      done(failure)
      return
    }
    const synchronous = this.#synchronousDescriptor
    if (durable && !this.#unsynced && synchronous !== undefined && bytes <= MAX_SYNCHRONOUS_WRITE_BYTES) {
      this.#write(synchronous, vectors, (error) => {
        if (error !== undefined) this.#unsynced = true
        done(error)
      })
      return
    }
    if (bytes > 0) this.#unsynced = true
    this.#write(this.#descriptor, vectors, (error) => {
      if (error !== undefined || !durable) done(error)
      else this.#synchronize(done)
    })
  }

  /** Preallocates on Linux only. Copy-on-write file systems, such as that of macOS, gain nothing from it. */
  reserve(bytes: number): void {
    if (!this.#mayReserve || this.#closed || this.#busy || this.#reserving) return
    if (this.#reservedEnd - this.#size >= bytes / 2) return
    const from = Math.max(this.#size, this.#reservedEnd)
    const to = this.#size + bytes
    this.#reserving = true
    void this.#writeZeros(from, to).then(() => {
      this.#reserving = false
      const next = this.#afterReserving
      this.#afterReserving = undefined
      next?.()
    })
  }

  async #writeZeros(from: number, to: number): Promise<void> {
    const written = await this.#calls.writev(this.#descriptor, zeros(to - from), from).catch(() => 0)
    if (written < to - from) {
      // The disk is full, or nearly. The space is left for appends, which find out themselves.
      this.#mayReserve = false
      return this.#trimZeros(from)
    }
    try {
      await this.#calls.fdatasync(this.#descriptor)
      this.#reservedEnd = to
    } catch (error) {
      this.#syncFailure = toDiskError('sync', this.#path, error)
    }
  }

  truncate(size: number): Promise<void> {
    return this.#exclusively((done) => {
      if (this.#reserving) this.#afterReserving = () => this.#truncate(size, done)
      else this.#truncate(size, done)
    })
  }

  #truncate(size: number, done: Done): void {
    this.#unsynced = true
    this.#calls.ftruncate(this.#descriptor, size).then(
      () => {
        this.#size = size
        this.#reservedEnd = size
        this.#synchronize(done)
      },
      (error: unknown) => done(toDiskError('truncate', this.#path, error)),
    )
  }

  async close(): Promise<void> {
    if (this.#closed) return
    if (this.#busy) throw new DiskError(`close of ${this.#path} while a write is in flight`)
    this.#closed = true
    await this.#dropReserved()
    for (const descriptor of [this.#synchronousDescriptor, this.#descriptor])
      if (descriptor !== undefined) await attempt('close', this.#path, () => this.#calls.close(descriptor))
  }

  #exclusively(work: (done: Done) => void): Promise<void> {
    if (this.#closed) return Promise.reject(new DiskError(`${this.#path} is closed`))
    if (this.#busy) {
      const message = `a second write on ${this.#path} while one is in flight`
      return Promise.reject(new DiskError(message))
    }
    this.#busy = true
    return new Promise((resolve, reject) => {
      work((error) => {
        this.#busy = false
        if (error === undefined) resolve()
        else reject(error)
      })
    })
  }

  /** All of the vectors, however many calls the kernel takes for them. */
  #write(descriptor: number, vectors: readonly Uint8Array[], done: Done): void {
    if (vectors.length === 0) {
      done(undefined)
      return
    }
    const part = vectors.length > MAX_VECTORS ? vectors.slice(0, MAX_VECTORS) : vectors
    this.#calls.writev(descriptor, part, this.#size).then(
      (written) => {
        if (written === 0) {
          done(new DiskError(`write ${this.#path}: the system accepts no bytes and gives no reason`))
          return
        }
        this.#size += written
        this.#write(descriptor, withoutFirst(vectors, written), done)
      },
      (error: unknown) => done(toDiskError('write', this.#path, error)),
    )
  }

  async #dropReserved(): Promise<void> {
    if (this.#reserving) {
      await new Promise<void>((resolve) => {
        this.#afterReserving = resolve
      })
    }
    if (this.#reservedEnd > this.#size) await this.#trimZeros(this.#size)
  }

  /** This may fail, since readers accept trailing zeros, as they must after a crash. */
  #trimZeros(size: number): Promise<void> {
    return this.#calls.ftruncate(this.#descriptor, size).catch(() => undefined)
  }

  #synchronize(done: Done): void {
    this.#calls.fdatasync(this.#descriptor).then(
      () => {
        this.#unsynced = false
        done(undefined)
      },
      (error: unknown) => done(toDiskError('sync', this.#path, error)),
    )
  }
}

/** What is left of the vectors after `written` bytes of them. */
export function withoutFirst(vectors: readonly Uint8Array[], written: number): readonly Uint8Array[] {
  let left = written
  for (let at = 0; at < vectors.length; at += 1) {
    const vector = vectors[at]!
    if (left < vector.length) return [vector.subarray(left), ...vectors.slice(at + 1)]
    left -= vector.length
  }
  return []
}

function bytesOf(vectors: readonly Uint8Array[]): number {
  return vectors.reduce((sum, vector) => sum + vector.length, 0)
}

function zeros(bytes: number): Uint8Array[] {
  const vectors = Array.from({ length: Math.floor(bytes / ZEROS.length) }, () => ZEROS)
  const rest = bytes % ZEROS.length
  return rest === 0 ? vectors : [...vectors, ZEROS.subarray(0, rest)]
}
