import type { Test } from 'tap'
import { RESTLESS } from '../../../simulation/run/sleep-sooner.js'
import type { DormancyLimits } from '../../../src/base/model/tuning.js'
import type { MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing.js'
import type { ProcessDisk } from '../../../src/virtual/disk/process-disk.js'
import { until } from '../../until.js'

export const VAULTS = 12
export const ORE = 'minecraft:iron_ore'
export const GOLD = 'minecraft:gold_ingot'
export const BOOK = `minecraft:written_book{pages:"${'long '.repeat(400)}"}`
export const FORTUNE = 10n ** 30n

export const vault = (number: number) => `vault-${number}`
export const sharedOf = (node: MeshNode) => coreOf(node).durableState.partitions.shared
export const diskOf = (node: MeshNode) => (coreOf(node).environment.disk as ProcessDisk).store
export const packsOf = (node: MeshNode) =>
  diskOf(node)
    .list('/data')
    .filter((name) => name.includes('.pack'))

/** A mesh in virtual time whose storages fall asleep within a fraction of a second. */
export function sleepyMesh(t: Test, limits: Partial<DormancyLimits> = {}): TestMesh {
  const mesh = new TestMesh()
  mesh.tuning = { dormancy: { ...RESTLESS, idleMs: 100, crowdedIdleMs: 100, ...limits } }
  t.teardown(() => mesh.stop())
  return mesh
}

export function stock(node: MeshNode): void {
  for (let number = 0; number < VAULTS; number++) {
    const storage = node.storage(vault(number))
    storage.deposit(ORE, 100 + number, { operationId: `first-${number}` })
    storage.deposit(GOLD, FORTUNE)
    storage.deposit(BOOK, 1)
  }
}

/** What `stock` has put in, less the ore that was taken from each vault. */
export function stocked(taken = 0): bigint[][] {
  return Array.from({ length: VAULTS }, (_, number) => [BigInt(100 + number - taken), FORTUNE, 1n])
}

export function contents(node: MeshNode): bigint[][] {
  return Array.from({ length: VAULTS }, (_, number) =>
    [ORE, GOLD, BOOK].map((item) => node.storage(vault(number)).visible(item)),
  )
}

export function awakeStorages(node: MeshNode): string[] {
  return [...sharedOf(node).table.awakeNamespaces()].flatMap(({ name, ordinal }) =>
    ordinal < 0 ? [] : [name],
  )
}

export async function passUntil(mesh: TestMesh, holds: () => boolean): Promise<void> {
  await until(holds, { mesh, stepMs: 100, timeoutMs: 300_000 })
}

/** Waits until every storage of these servers sleeps in a pack that a snapshot names. */
export function untilAsleep(mesh: TestMesh, ...nodes: MeshNode[]): Promise<void> {
  const sleeps = (node: MeshNode) =>
    awakeStorages(node).length === 0 &&
    sharedOf(node).sleepers.cells.tailCells === 0 &&
    !coreOf(node).durableState.isSnapshotting
  return passUntil(mesh, () => nodes.every(sleeps))
}
