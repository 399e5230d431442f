import type { Position } from '../../../src/base/model/world-position.js'
import type { Anchor } from '../../../src/consensus/registry/anchor.js'
import {
  SyncAwareAnchorRegistry,
  SyncAwareContainerTransferRegistry,
  SyncAwareStorageRegistry,
  SyncAwareTransferRegistry,
} from '../../../src/game-files/registries/sync-aware-registry.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { NETHER } from '../../run/for-storage-mod.js'
import { type Blueprints, OVERWORLD } from './blueprints.js'
import type { Deeds } from './deeds.js'
import { differenceOf, entitiesOf, KINDS, type Kind, type Row } from './entities.js'
import { drawTables, type Tables } from './existing-tables.js'
import { type Feature, follow, type Host, PATIENCE, type Stage } from './stage.js'

type OpenRegistries = ReturnType<typeof openRegistries>

/** Players place and break blocks through the registries that wrap the game's tables (X3). */
export class Registries implements Feature {
  readonly #tables: ReadonlyMap<Host, Tables>
  readonly #open = new Map<Host, OpenRegistries>()
  /** The anchors of each server according to `changes()` of its registry. */
  readonly #announced = new Map<Host, Map<string, Row>>()

  constructor(
    private readonly stage: Stage,
    private readonly deeds: Deeds,
    private readonly blueprints: Blueprints,
  ) {
    this.#tables = new Map(
      stage.servers.map((server) => [server, drawTables(stage, deeds, blueprints, server)]),
    )
  }

  start(server: Host, node: MeshNode): void {
    const tables = this.#tables.get(server)!
    const announced = new Map(tables.anchors.rows)
    const open = openRegistries(node, tables)
    this.#open.set(server, open)
    this.#announced.set(server, announced)
    follow(open.anchors.changes(), (change) => {
      if (change.kind === 'registered') announced.set(change.entity.id, change.entity)
      else announced.delete(change.id)
    })
    this.stage.attempt(server, 'caughtUp', () => this.#caughtUp(server))
  }

  async close(server: Host): Promise<void> {
    await Promise.all(KINDS.map((kind) => this.#open.get(server)![kind].close()))
  }

  revertTables(server: Host): void {
    for (const kind of KINDS) this.#tables.get(server)![kind].revert()
  }

  /** Returns the function that puts the server's anchors back to their present state. */
  autosaveAnchors(server: Host): () => void {
    return this.#tables.get(server)!.anchors.autosave()
  }

  /** Places an anchor, in a calm. */
  async place(server: Host, position?: Position): Promise<Anchor> {
    const blueprint = { ...this.blueprints.anchor(OVERWORLD), ...(position && { position }) }
    const anchor = await this.stage.demand(server, 'register', () =>
      this.#open.get(server)!.anchors.register(blueprint, PATIENCE),
    )
    this.deeds.created(anchor.id)
    return anchor
  }

  remove(server: Host, anchor: Anchor): Promise<void> {
    return this.stage.demand(server, 'unregister', () => this.#unregister(server, 'anchors', anchor))
  }

  /** Moves an anchor to a block that has always been free. */
  async move(server: Host, { id }: Anchor): Promise<void> {
    const position = { x: this.stage.serial(), y: 64, z: 0 }
    await this.stage.demand(server, 'a move', (node) => node.anchors.update(id, { position }, PATIENCE))
  }

  async play(server: Host, node: MeshNode): Promise<void> {
    const { random } = this.stage
    const kind = random.pick([...KINDS, 'anchors'] as const)
    const present = entitiesOf(node, kind)
    if (present.length > 2 && random.chance(0.45)) return this.#unregister(server, kind, random.pick(present))
    const row = await this.#register(server, node, kind)
    if (row === undefined) return
    this.deeds.created(row.id)
    const table = this.#tables.get(server)![kind]
    const isRight = table.rows.has(row.id) || !table.follows(row) || this.deeds.mayBeGone(row.id)
    this.stage.require('X3', server, isRight, `register resolves before the table of ${kind} has ${row.id}`)
  }

  async settle(): Promise<void> {
    await this.stage.eventually('X3', 'the mesh has what the games have registered', (_, node) =>
      this.deeds.objectionTo(new Set(KINDS.flatMap((kind) => entitiesOf(node, kind)).map(({ id }) => id))),
    )
    await this.stage.eventually('X3', 'the tables equal the mesh', (server, node) =>
      KINDS.map((kind) => this.#tables.get(server)![kind].objection(node)).find(Boolean),
    )
    for (const server of this.stage.servers)
      await this.stage.demand(server, 'caughtUp', () => this.#caughtUp(server))
    for (const tables of this.#tables.values()) for (const kind of KINDS) tables[kind].settled()
    await this.stage.eventually('X4', 'the changes of a registry add up to its table', (server) =>
      differenceOf(this.#announced.get(server)!, [...this.#tables.get(server)!.anchors.rows.values()]),
    )
  }

  #caughtUp(server: Host): Promise<unknown> {
    return Promise.all(KINDS.map((kind) => this.#open.get(server)![kind].caughtUp()))
  }

  #register(server: Host, node: MeshNode, kind: Kind): Promise<Row> | undefined {
    const { blueprints, stage } = this
    const open = this.#open.get(server)!
    const world = stage.random.pick([OVERWORLD, OVERWORLD, NETHER])
    const [one, other] = stage.random.shuffle(entitiesOf(node, 'anchors'))
    switch (kind) {
      case 'anchors':
        return open.anchors.register(blueprints.anchor(world))
      case 'transfers':
        return one && other && open.transfers.register(blueprints.transfer(one.id, other.id))
      case 'storages':
        return open.storages.register(blueprints.storage())
      case 'hoppers':
        return one && open.hoppers.register(blueprints.hopper(one.id, world))
    }
  }

  async #unregister(server: Host, kind: Kind, { id }: Row): Promise<void> {
    const open = this.#open.get(server)!
    this.deeds.deleting(id)
    await (kind === 'anchors' ? open.anchors.unregister(id, { cascade: true }) : open[kind].unregister(id))
    this.deeds.deleted(id)
    const isGone = !this.#tables.get(server)![kind].rows.has(id) || this.stage.isRecovering
    this.stage.require('X3', server, isGone, `unregister resolves while the table of ${kind} has ${id}`)
  }
}

function openRegistries(node: MeshNode, { anchors, hoppers, storages, transfers }: Tables) {
  return {
    anchors: new SyncAwareAnchorRegistry(node.provider, anchors.delegateOn(node), anchors.registryOptions()),
    transfers: new SyncAwareTransferRegistry(node, transfers.delegateOn(node), transfers.registryOptions()),
    storages: new SyncAwareStorageRegistry(node, storages.delegateOn(node), storages.registryOptions()),
    hoppers: new SyncAwareContainerTransferRegistry(
      node,
      hoppers.delegateOn(node),
      hoppers.registryOptions(),
    ),
  }
}
