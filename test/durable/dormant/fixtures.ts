import { cpSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import { stocked } from './vaults.js'

/**
 * Copies the data directory of server `a`. In version 1, `a` stocked the vaults, and server `b` then took 30 ore from each.
 * Version 2 has a stack of three packs: `a` also put one ore into each of the first three vaults, and then another into the first.
 */
export function copyOfFixture(t: Test, version: 1 | 2 = 1): string {
  const dataDir = t.testdir()
  const fixture = new URL(`../../../../test/durable/dormant/pack-${version}`, import.meta.url)
  cpSync(fileURLToPath(fixture), dataDir, { recursive: true })
  return dataDir
}

/** The contents of the vaults in version 2. */
export const stacked = (): bigint[][] =>
  stocked(30).map(([ore, ...others], number) => [ore! + ([2n, 1n, 1n][number] ?? 0n), ...others])
