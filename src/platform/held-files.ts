import { setTimeout as delay } from 'node:timers/promises'

/** What Windows reports while a virus scanner or an indexer has a file open. */
const HELD: readonly unknown[] = ['EPERM', 'EACCES', 'EBUSY']
/** About five seconds in all, after which the error is taken for a real lack of permission. */
const PAUSES_MS = [10, 20, 50, 100, 200, 400, 800, 1_500, 2_000]

/** Renames or removes a file, and on Windows tries again while another program holds it. */
export async function despiteScanners(
  change: () => Promise<void>,
  platform = process.platform,
): Promise<void> {
  for (const pauseMs of platform === 'win32' ? PAUSES_MS : []) {
    try {
      return await change()
    } catch (error) {
      if (!HELD.includes((error as NodeJS.ErrnoException).code)) throw error
    }
    await delay(pauseMs)
  }
  return change()
}
