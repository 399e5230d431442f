import { createReadStream, fstatSync, writeFileSync } from 'node:fs'
import { toDiskError } from './disk-errors.js'

/**
 * Standard output. Node's own stream ignores a short write to a file and reports a failed one only later, when the
 * command has already claimed success. A file is therefore written here, and a full disk throws DiskFullError at once.
 */
export function standardOutput(): { readonly isTTY?: boolean | undefined; write(text: string): unknown } {
  const { stdout } = process
  // The stream of a worker thread leads to its parent, and has no descriptor.
  if (stdout.fd === undefined) return stdout
  // After a plain stat of a pipe, imports would not follow the symbolic links of pnpm (nodejs/node#51142).
  const target = fstatSync(stdout.fd, { bigint: true })
  if (stdout.isTTY || !(target.isFile() || target.isCharacterDevice())) return stdout
  return {
    write(text) {
      try {
        writeFileSync(stdout.fd, text)
      } catch (error) {
        throw toDiskError('write', 'standard output', error)
      }
    },
  }
}

/** Reads a file to its end without asking for its size, which a pipe does not have. @throws DiskError */
export async function* chunksOfFile(path: string): AsyncGenerator<Uint8Array> {
  try {
    yield* createReadStream(path, { highWaterMark: 1024 * 1024 })
  } catch (error) {
    throw toDiskError('read', path, error)
  }
}
