import { type Layout, PERMANENT, type Servers } from './servers.js'

const NIGHT_MS = 120_000
const MATCHES = ['match1', 'match2', 'match3']
const GAMELESS = ['k1', 'k2']
const RETIRE_AFTER_MS = 10_000
/** The time from low space to none. */
const WARNING_MS = 15_000
const CONTAINERS = ['s4', 's5']
const MINORITY = ['s4', 's5']

/** One row of the table. The players play throughout. The named keepers are s1 and s2, unless some have no game. */
export interface WeekEvent extends Partial<Layout> {
  readonly hasOldVaults?: boolean
  readonly happen: (servers: Servers) => Promise<void>
}

export const EVENTS: Readonly<Record<string, WeekEvent>> = {
  calm: { happen: ({ mesh }) => mesh.pass(60_000) },
  rolling_restart: {
    async happen(servers) {
      for (const name of PERMANENT) {
        await servers.stop(name)
        await servers.mesh.pass(20_000)
        await servers.start(name)
        await servers.mesh.passUntil(servers.node(name).ready)
      }
    },
  },
  one_off: { happen: (servers) => night(servers, ['s3']) },
  three_off: { members: ['s3', 's4', 's5'], happen: (servers) => night(servers, ['s3', 's4', 's5']) },
  keeper_off: { happen: (servers) => night(servers, ['s1']) },
  matches_end: {
    permanent: ['s1', 's2'],
    members: MATCHES,
    async happen(servers) {
      for (const name of MATCHES) await servers.start(name)
      await servers.mesh.pass(45_000)
      for (const name of MATCHES) await servers.stop(name, { depart: servers.hasOptions })
      await servers.mesh.pass(60_000)
    },
  },
  crash: {
    async happen(servers) {
      servers.crash('s3')
      await servers.mesh.pass(NIGHT_MS)
      await servers.start('s3')
      await servers.mesh.pass(10_000)
    },
  },
  each_crashes: {
    async happen(servers) {
      for (const name of PERMANENT) {
        servers.crash(name)
        await servers.mesh.pass(60_000)
        await servers.start(name)
        await servers.mesh.pass(20_000)
      }
    },
  },
  crash_for_good: {
    async happen(servers) {
      servers.crash('s3', { forGood: true })
      await servers.mesh.pass(NIGHT_MS)
    },
  },
  containers_lost: {
    disposable: CONTAINERS,
    async happen(servers) {
      for (const name of CONTAINERS) servers.crash(name, { forGood: true })
      // The mesh retires them after two minutes.
      await servers.mesh.pass(2 * NIGHT_MS)
    },
  },
  keeper_crash: {
    async happen(servers) {
      servers.crash('s1')
      await servers.mesh.pass(NIGHT_MS)
    },
  },
  keeper_disk_full: { happen: (servers) => sickKeeper(servers, (mesh) => mesh.fillDisk('s1')) },
  keeper_disk_hung: { happen: (servers) => sickKeeper(servers, (mesh) => mesh.stallDisk('s1')) },
  keeper_disk_slow: {
    happen: (servers) => sickKeeper(servers, (mesh) => mesh.stallDisk('s1', { syncMs: 2_000 })),
  },
  keeper_disk_fills: {
    async happen(servers) {
      servers.mesh.fillDisk('s1', { freeBytes: 50e6 })
      await servers.mesh.pass(WARNING_MS)
      servers.mesh.fillDisk('s1')
      await servers.mesh.pass(NIGHT_MS - WARNING_MS)
    },
  },
  gameless_keeper_crash: {
    permanent: [...PERMANENT, ...GAMELESS],
    gameless: GAMELESS,
    async happen(servers) {
      servers.crash('k1', { forGood: true })
      await servers.mesh.pass(RETIRE_AFTER_MS)
      await servers.retireDestroyed()
      await servers.mesh.pass(NIGHT_MS - RETIRE_AFTER_MS)
    },
  },
  split: { happen: split },
  split_from_store: {
    happen(servers) {
      for (const name of MINORITY) servers.cutFromStore.add(name)
      return split(servers)
    },
  },
  last_stays_off: { happen: (servers) => restartAllButLast(servers, PERMANENT) },
  last_keeper_stays_off: { happen: (servers) => restartAllButLast(servers, PERMANENT.toReversed()) },
  dormant_one_off: { hasOldVaults: true, happen: (servers) => night(servers, ['s3']) },
  dormant_keeper_hands_over: {
    hasOldVaults: true,
    async happen(servers) {
      if (servers.hasOptions)
        await servers.mesh.passUntil(servers.node('s1').handOver(), { timeoutMs: 600_000 })
      await night(servers, ['s1'])
    },
  },
  dormant_keeper_off: { hasOldVaults: true, happen: (servers) => night(servers, ['s1']) },
}

async function night(servers: Servers, names: readonly string[]): Promise<void> {
  for (const name of names) {
    await servers.stop(name)
    await servers.mesh.pass(5_000)
  }
  await servers.mesh.pass(NIGHT_MS)
}

async function sickKeeper({ mesh }: Servers, strike: (mesh: Servers['mesh']) => void): Promise<void> {
  strike(mesh)
  await mesh.pass(NIGHT_MS)
}

async function split(servers: Servers): Promise<void> {
  servers.split(MINORITY)
  await servers.mesh.pass(NIGHT_MS)
}

async function restartAllButLast(servers: Servers, order: readonly string[]): Promise<void> {
  for (const name of order) await servers.stop(name)
  for (const name of order.slice(0, -1)) await servers.start(name)
  await servers.mesh.pass(60_000)
}
