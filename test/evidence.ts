import { rm } from 'node:fs/promises'
import type { Test } from 'tap'

/** Removes a folder after its test, unless that has failed and its journals and logs may say why. */
export function removeUnlessFailed(t: Test, folder: string): void {
  t.teardown(async () => {
    if (t.passing()) await rm(folder, { recursive: true, force: true, maxRetries: 5 })
    else console.error(`the files of "${t.name}" are kept in ${folder}`)
  })
}
