import { StorageDamagedError } from '../../base/model/errors.js'

/**
 * Runs work that no caller waits for, and returns undefined if it needs dormant cells that cannot be read. The pack has
 * reported that damage already, and the other storages must go on.
 */
export function despiteDamage<Result>(work: () => Result): Result | undefined {
  try {
    return work()
  } catch (error) {
    if (error instanceof StorageDamagedError) return undefined
    throw error
  }
}
