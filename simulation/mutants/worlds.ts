import { AnchorPlaces } from '../../src/consensus/registry/anchor-places.js'
import { JoinedGenerations } from '../../src/durable/commit/joined-generations.js'
import { Partitions } from '../../src/durable/commit/partitions.js'
import { AbandonedTransfers } from '../../src/items/transfers/abandoned-transfers.js'
import { type ArrivalPorts, Arrivals } from '../../src/items/transfers/core/arrivals.js'
import { Routes } from '../../src/items/transfers/routes.js'
import { Peer } from '../../src/mesh/gossip/core/peer.js'
import { WorldHosts, type WorldHostsOptions } from '../../src/mesh/membership/world-hosts.js'
import { HostedWorlds } from '../../src/node/worlds/hosted-worlds.js'
import type { RunOptions } from '../run/options.js'
import type { Mutant } from './mutant.js'

const STEP_MS = 300

type Methods = Record<string, (...args: never[]) => unknown>

/** No server begins with both worlds, so items are handed over. */
function hostsApart({ names }: RunOptions): Partial<RunOptions> {
  return { worlds: names.map((_, server) => [server === 0 ? 'overworld' : 'nether']) }
}

export const worldMutants: readonly Mutant[] = [
  {
    name: 'all-servers-get-all-worlds',
    invariant: 'H1',
    withinSeeds: 3,
    workload: 'worlds',
    apply: (run) => {
      run.override(Peer.prototype, 'hosts', () => () => true)
    },
  },
  {
    // Nobody has the items any more.
    name: 'the-last-copy-of-a-world-goes-unforced',
    invariant: 'C1',
    alsoInvariants: ['C2', 'W9', 'W13'],
    withinSeeds: 6,
    workload: 'worlds',
    apply: (run) => {
      run.override(
        HostedWorlds.prototype,
        'drop',
        (original) =>
          function (this: HostedWorlds, world, _force, timeoutMs) {
            return original.call(this, world, true, timeoutMs)
          },
      )
    },
  },
  {
    // The server begins to count from one again.
    name: 'a-dropped-world-leaves-no-numbers',
    invariant: 'I2',
    alsoInvariants: ['I1', 'J1', 'S1', 'C1', 'C2', 'A1'],
    withinSeeds: 6,
    workload: 'worlds',
    apply: (run) => {
      run.override(
        Partitions.prototype,
        'drop',
        (original) =>
          function (this: Partitions, partition, copy) {
            original.call(this, partition, copy)
            this.dropped.clear()
          },
      )
    },
  },
  {
    // Two hosts of a world put the same items into it.
    name: 'items-in-transit-go-to-any-host',
    invariant: 'H4',
    // The checkers look for negative rights first.
    alsoInvariants: ['W13', 'A1', 'T3'],
    withinSeeds: 10,
    workload: 'crossings',
    replaceOptions: hostsApart,
    apply: (run) => {
      run.override(Arrivals.prototype as unknown as Methods, 'take', (original) => {
        return function (this: Methods, ...entry) {
          const { own, table } = (this as unknown as { ports: ArrivalPorts }).ports.partition
          const { rights } = own
          own.rights = (of) => table.total(of)
          try {
            original.call(this, ...entry)
          } finally {
            own.rights = rights
          }
        }
      })
    },
  },
  {
    // A crash may come between them.
    name: 'a-crossing-in-two-steps',
    invariant: 'H4',
    alsoInvariants: ['T3'],
    withinSeeds: 20,
    workload: 'crossings',
    weather: { crash: 10 },
    apply: (run) => {
      run.override(JoinedGenerations.prototype, 'write', () => {
        return function (this: JoinedGenerations, first, batch, second, { deposited, entry, withdrawn }) {
          first.own.batch(batch)
          run.cluster.after(STEP_MS, () => {
            if (deposited) second.own.deposit(entry, deposited)
            if (withdrawn) second.own.withdraw(entry, withdrawn)
          })
        }
      })
    },
  },
  {
    name: 'a-host-confirms-a-world-from-memory',
    invariant: 'H2',
    withinSeeds: 4,
    workload: 'world-hunt',
    apply: (run) => {
      run.override(WorldHosts.prototype as unknown as Methods, 'hasAll', (original) => {
        return function (this: Methods, ...asked) {
          const { options } = this as unknown as { options: WorldHostsOptions }
          const durable: WorldHostsOptions['durable'] = (partition, replica) =>
            options.partitions.byName.get(partition)!.known(replica)
          return original.call({ options: { ...options, durable } } as unknown as Methods, ...asked)
        }
      })
    },
  },
  {
    name: 'a-deleted-transfer-strands-its-items',
    invariant: 'T3',
    withinSeeds: 20,
    workload: 'crossings',
    replaceOptions: hostsApart,
    apply: (run) => {
      run.override(AbandonedTransfers.prototype, 'has', () => () => false)
    },
  },
  {
    name: 'transit-has-no-bound',
    invariant: 'T5',
    withinSeeds: 20,
    workload: 'crossings',
    replaceOptions: hostsApart,
    apply: (run) => {
      run.override(
        Routes.prototype as unknown as Methods,
        'roomInTransit',
        () => () => Number.POSITIVE_INFINITY,
      )
    },
  },
  {
    name: 'a-search-misses-new-anchors',
    invariant: 'H3',
    withinSeeds: 3,
    workload: 'worlds',
    apply: (run) => {
      run.override(AnchorPlaces.prototype as unknown as Methods, 'add', () => () => undefined)
    },
  },
]
