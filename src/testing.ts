/**
 * Test support: a search for duplicated items in your own game, a mesh of several nodes in one process, and conformance suites for save stores, backends, transports and disks.
 * @module silo-mesh/testing
 */

export {
  type BackendConformanceOptions,
  type BackendUnderTest,
  backendConformance,
} from './testing/backend-conformance.js'
export { backendProcess } from './testing/backend-process.js'
export type { DefineTest } from './testing/define-test.js'
export { type DiskUnderTest, diskConformance } from './testing/disk-conformance.js'
export type {
  CountedSave,
  GameCounts,
  GameFault,
  GameHoldings,
  GameHost,
  GameLogin,
  GameOutcome,
  GameTest,
  GameTestReport,
  GameTurn,
} from './testing/game/definition.js'
export { testGame } from './testing/game/test-game.js'
export { type NetworkUnderTest, networkConformance } from './testing/network-conformance.js'
export {
  type SaveStoreConformanceOptions,
  type SaveStoresUnderTest,
  saveStoreConformance,
} from './testing/save-store-conformance.js'
export type { SaveStoreFaults } from './testing/save-store-faults.js'
export { saveStoreProcess } from './testing/save-store-process.js'
export {
  TestMesh,
  type TestMeshOptions,
  type TestNodeOptions,
  type TestServerOptions,
} from './testing/test-mesh.js'
