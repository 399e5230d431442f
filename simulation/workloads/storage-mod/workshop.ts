import type { ContainerTransfer } from '../../../src/consensus/registry/container-transfer.js'
import type { ContainerTransferChanges } from '../../../src/consensus/registry/container-transfers.js'
import type { Container } from '../../../src/items/containers/container.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { pauseOf } from '../attempt.js'
import { type Blueprints, OVERWORLD } from './blueprints.js'
import type { Deeds } from './deeds.js'
import { follow, type Host, PATIENCE, type Stage } from './stage.js'

const STACK = 16
const COBBLESTONE = 'mod:cobblestone'
/** A hopper that is going to move an item has begun to within this time. */
const WATCH_MS = 3_000

interface Machine {
  readonly hopper: ContainerTransfer
  readonly storage: string
}

/** Hoppers that move items while their filters, their items' names and their existence change in a calm mesh (X11, X12). */
export class Workshop {
  constructor(
    private readonly stage: Stage,
    private readonly deeds: Deeds,
    private readonly blueprints: Blueprints,
  ) {}

  async setFirstFilter(server: Host): Promise<void> {
    const { hopper } = await this.#build(server, {}, [COBBLESTONE, 'mod:diamond'])
    const chest = await this.stage.demand(server, 'a first filter', async (node) => {
      await node.containerTransfers.update(hopper.id, { items: [COBBLESTONE] }, PATIENCE)
      return this.#attach(server, node, hopper, [COBBLESTONE], 'a hopper with its first filter')
    })
    await this.stage.eventually('X11', 'a hopper takes what its filter names', (each) =>
      each === server && chest.taken < STACK ? `has taken ${chest.taken} of ${STACK}` : undefined,
    )
    await this.stage.demand(server, 'unloading a chunk', async () => chest.detach())
  }

  async deleteHopperOfStopped(server: Host, operator: Host): Promise<void> {
    const { hopper } = await this.#build(server, {}, [COBBLESTONE])
    await this.stage.stop(server)
    this.deeds.deleting(hopper.id)
    await this.stage.demand(operator, 'deleting a hopper', (node) =>
      node.containerTransfers.delete(hopper.id, PATIENCE),
    )
    this.deeds.deleted(hopper.id)
    await this.stage.start(server)
    await this.#requireIdle(server, hopper, 'a deleted hopper')
  }

  /** Renames an item that a filter excludes, and ends the rename while one server is stopped. */
  async renameAndEnd(absent: Host, operator: Host): Promise<void> {
    const { stage } = this
    const [ruby, gem] = [`mod:ruby_${stage.serial()}`, `mod:gem_${stage.serial()}`]
    const machine = await this.#build(operator, { filter: 'blacklist', items: [ruby] }, [ruby])
    await this.#renameOnDisplay(absent, operator, machine, ruby, gem)
    await this.#stopInSightOf(operator, absent)
    await stage.demand(operator, 'ending a rename', (node) => node.renames.delete(ruby, PATIENCE))
    await stage.start(absent)
    await stage.demand(absent, 'a deposit', async (node) => node.storage('bank').deposit(ruby, STACK).durable)
    await this.#requireIdle(operator, machine.hopper, 'a hopper whose excluded item was renamed')
    await stage.eventually('X12', 'a deposit after the end of a rename keeps its id', (_, node) => {
      const rubies = node.storage('bank').visible(ruby)
      return rubies === BigInt(STACK) && node.renames.list().length === 0
        ? undefined
        : `has ${rubies} ${ruby}`
    })
  }

  /** A server that misses the message of a clean stop takes it for a crash, and rightly refuses to end a rename. */
  async #stopInSightOf(witness: Host, server: Host): Promise<void> {
    const { stage } = this
    await stage.stop(server)
    await stage.pass(WATCH_MS / 2)
    if (
      witness
        .node!.members.list()
        .some(({ serverId, status }) => serverId === server.name && status === 'left')
    )
      return
    await stage.start(server)
    await stage.pass(WATCH_MS)
    await this.#stopInSightOf(witness, server)
  }

  async #renameOnDisplay(
    viewer: Host,
    operator: Host,
    { storage }: Machine,
    from: string,
    to: string,
  ): Promise<void> {
    const { stage } = this
    await stage.eventually('X12', 'a deposit arrives', (_, node) =>
      node.storage(storage).visible(from) > 0n ? undefined : `has no ${from}`,
    )
    const display = new Map([[from, BigInt(STACK)]])
    await stage.demand(viewer, 'opening a display', async (node) =>
      follow(node.storage(storage).changes(), ({ item, quantity }) => display.set(item, quantity)),
    )
    await stage.demand(operator, 'a rename', async (node) => {
      await node.renames.create(from, to, PATIENCE)
      while (await node.renames.isStored(from)) await pauseOf(node, 250)
    })
    await stage.eventually('X12', 'a display shows a renamed item once', (server) => {
      const isRight = display.get(from) === 0n && display.get(to) === BigInt(STACK)
      return server !== viewer || isRight ? undefined : `shows ${[...display].join(' and ')}`
    })
  }

  #build(server: Host, settings: ContainerTransferChanges, items: readonly string[]): Promise<Machine> {
    return this.stage.demand(server, 'building a machine', async (node) => {
      const anchor = await node.anchors.create(this.blueprints.anchor(OVERWORLD), PATIENCE)
      const blueprint = { ...this.blueprints.hopper(anchor.id, OVERWORLD), ...settings }
      const hopper = await node.containerTransfers.create(blueprint, PATIENCE)
      for (const item of items) node.storageOf(anchor).deposit(item, STACK)
      return { hopper, storage: anchor.storage }
    })
  }

  #requireIdle(server: Host, hopper: ContainerTransfer, what: string): Promise<void> {
    return this.stage.demand(server, 'loading a chunk', async (node) => {
      const chest = this.#attach(server, node, hopper, [], what)
      await pauseOf(node, WATCH_MS)
      chest.detach()
    })
  }

  #attach(
    server: Host,
    node: MeshNode,
    { position, world }: ContainerTransfer,
    allowed: readonly string[],
    what: string,
  ) {
    const chest = { taken: 0, detach: () => attached.detach() }
    const container: Container = {
      contents: () => [],
      extract: () => 0,
      insert: ({ key }, most) => {
        this.stage.require('X11', server, allowed.includes(key), `${what} takes ${key}`)
        chest.taken += most
        return most
      },
    }
    const attached = node.containers.attach(container, { world, position, scope: null })
    return chest
  }
}
