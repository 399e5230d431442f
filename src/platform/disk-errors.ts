import { withoutPassword } from '../base/model/database-url/place.js'
import { DiskError, DiskFullError, FileNotFoundError } from '../base/model/errors.js'

/** The class that says what the owner can do about a failed system call. */
export function toDiskError(operation: string, path: string, cause: unknown): DiskError {
  if (cause instanceof DiskError) return cause
  const code = (cause as NodeJS.ErrnoException | undefined)?.code
  if (cause instanceof Error) hidePassword(cause)
  const detail = cause instanceof Error ? cause.message : String(cause)
  const message = `${operation} ${withoutPassword(path)}: ${detail}`
  if (code === 'ENOSPC' || code === 'EDQUOT') return new DiskFullError(message, { cause })
  if (code === 'ENOENT') return new FileNotFoundError(message, { cause })
  return new DiskError(message, { cause })
}

/** Runs a system call. @throws DiskError */
export async function attempt<T>(operation: string, path: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    throw toDiskError(operation, path, error)
  }
}

/** Loggers print the cause of an error with all its fields. */
function hidePassword(error: Error & { path?: string; dest?: string }): void {
  const { path } = error
  if (typeof path !== 'string') return
  for (const field of ['stack', 'message', 'path', 'dest'] as const)
    if (error[field] !== undefined) error[field] = withoutPassword(path, error[field])
}
