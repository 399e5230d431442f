import fs from 'node:fs'
import { DiskError } from '../base/model/errors.js'
import type { ReadFile } from '../base/ports/environment.js'
import { attempt, toDiskError } from './disk-errors.js'
import type { FileCalls } from './file-calls.js'

export class RealReadFile implements ReadFile {
  readonly #calls: FileCalls
  readonly #path: string
  readonly #descriptor: number
  /** The reads under way. Closing waits for them, because the system gives a closed descriptor to the next file. */
  readonly #reads = new Set<Promise<unknown>>()
  #closing: Promise<void> | undefined
  readonly size: number

  private constructor(calls: FileCalls, path: string, descriptor: number, size: number) {
    this.#calls = calls
    this.#path = path
    this.#descriptor = descriptor
    this.size = size
  }

  static async open(calls: FileCalls, path: string): Promise<RealReadFile> {
    const descriptor = await attempt('open', path, () => calls.open(path, fs.constants.O_RDONLY))
    try {
      return new RealReadFile(calls, path, descriptor, (await calls.fstat(descriptor)).size)
    } catch (error) {
      await calls.close(descriptor)
      throw toDiskError('stat', path, error)
    }
  }

  async read(offset: number, length: number): Promise<Uint8Array> {
    if (this.#closing) throw new DiskError(`${this.#path} is closed`)
    const reading = attempt('read', this.#path, () => this.#read(offset, length))
    this.#reads.add(reading)
    try {
      return await reading
    } finally {
      this.#reads.delete(reading)
    }
  }

  async #read(offset: number, length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(Math.max(0, Math.min(length, this.size - offset)))
    for (let held = 0; held < bytes.length; ) {
      const bytesRead = await this.#calls.read(this.#descriptor, bytes.subarray(held), offset + held)
      if (bytesRead === 0) return bytes.subarray(0, held)
      held += bytesRead
    }
    return bytes
  }

  readNow(offset: number, length: number): Uint8Array {
    const bytes = Buffer.allocUnsafe(Math.max(0, Math.min(length, this.size - offset)))
    let reopened: number | undefined
    try {
      if (this.#closing) reopened = fs.openSync(this.#path, 'r')
      for (let held = 0; held < bytes.length; ) {
        const bytesRead = fs.readSync(
          reopened ?? this.#descriptor,
          bytes,
          held,
          bytes.length - held,
          offset + held,
        )
        if (bytesRead === 0) return bytes.subarray(0, held)
        held += bytesRead
      }
      return bytes
    } catch (error) {
      throw toDiskError('read', this.#path, error)
    } finally {
      if (reopened !== undefined) fs.closeSync(reopened)
    }
  }

  close(): Promise<void> {
    this.#closing ??= Promise.allSettled(this.#reads).then(() =>
      attempt('close', this.#path, () => this.#calls.close(this.#descriptor)),
    )
    return this.#closing
  }
}
