/** One case of `bench busy --servers`, which is the same in virtual time and on real processes. */
import type { MeshNode, MeshNodeOptions } from '../../../src/index.js'
import { DEFAULT_TIERS_ABOVE } from '../../../src/mesh/overlay/core/ranking.js'
import { coreOf } from '../../../src/node/internals.js'
import { range } from '../core-game.js'
import type { KeeperPlan } from '../equal-servers.js'

export const KEEPERS = 2

/** The players and hoppers of each server. */
export const GAMES = {
  heavy: { players: 200, hoppers: 1_000 },
  light: { players: 50, hoppers: 100 },
} as const

export const SYSTEMS = {
  links: 'links',
  'no-rounds': 'links, with rounds: false',
  worlds: "links, with each server's machines in a world that one keeper also hosts",
  redis: 'a Redis backend that syncs once a second, in place of links',
  nats: 'a NATS backend with JetStream files, in place of links',
} as const

export type System = keyof typeof SYSTEMS

export interface Case {
  readonly servers: number
  readonly game: keyof typeof GAMES
  readonly system: System
  readonly keepers: KeeperPlan
  /** Whether the servers have all their players, vaults and hoppers, and not only the rates of those. */
  readonly isFull: boolean
  /** In place of the node's default, which gives hubs to a mesh that is small enough for a process for each server. */
  readonly tiersAbove?: number
  readonly warmUpSeconds: number
  readonly seconds: number
}

export const ROLES = ['ordinary', 'hub', 'keeper'] as const
export type Role = (typeof ROLES)[number]

/** What one server has used in a second. A figure that the run cannot measure is undefined. */
export interface Usage {
  readonly role: Role
  readonly frames: number
  /** The bytes include the headers of TCP and of all layers above it. */
  readonly bytesIn: number
  readonly bytesOut: number
  readonly diskBytes: number | undefined
  readonly diskWrites: number | undefined
  /** The share of the game's thread, from 0 to 1. */
  readonly thread: number | undefined
  /** After a collection. Virtual servers share one heap, so each is given their mean. */
  readonly heapBytes: number
  /** The whole process, with its code, its buffers and the garbage that it has not collected yet. */
  readonly residentBytes: number | undefined
}

export interface Outcome {
  readonly usage: readonly Usage[]
  /** The share of the due moves that were made. */
  readonly pace: number
  readonly seenMs: readonly number[]
  readonly savedMs: readonly number[]
  /** The times until another server shows a deposit. Only virtual time has them. */
  readonly visibleMs?: readonly number[]
  /** The share of a core that the backend's own process has taken. */
  readonly backendCpu?: number | undefined
}

export function serverIdsOf({ servers }: Case): string[] {
  return range(servers).map((number) => `game-${String(number).padStart(3, '0')}`)
}

export function hasHubs({ servers, tiersAbove = DEFAULT_TIERS_ABOVE }: Case): boolean {
  return servers > tiersAbove
}

/** The first servers are the named keepers, and play as the others do. */
export function optionsOf(setup: Case, number: number): Partial<MeshNodeOptions> {
  const isKeeper = number < KEEPERS
  const hosted = serverIdsOf(setup).filter(
    (_, other) => other === number || (isKeeper && other % KEEPERS === number),
  )
  return {
    ...(setup.system === 'no-rounds' && { rounds: false }),
    ...(setup.system === 'worlds' && { worlds: hosted.map(worldOf) }),
    ...(setup.tiersAbove !== undefined && { tiersAbove: setup.tiersAbove }),
    ...(setup.keepers === 'named' && { kind: isKeeper ? 'keeper' : 'game' }),
  }
}

/** It leaves out buffers, which in virtual time include the simulated disks. */
export function liveHeapBytes(): number {
  globalThis.gc?.()
  return process.memoryUsage().heapUsed
}

export function worldOf(server: string): string {
  return `world-${server}`
}

/** Equal servers all keep rights, and count as ordinary ones or hubs. */
export function roleOf(node: MeshNode): Role {
  if (coreOf(node).config.keeper) return 'keeper'
  return node.status().tier === 'core' ? 'hub' : 'ordinary'
}
