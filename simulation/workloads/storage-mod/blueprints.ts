import type { NewAnchor } from '../../../src/consensus/registry/anchors.js'
import type { NewContainerTransfer } from '../../../src/consensus/registry/container-transfers.js'
import type { NewStorageDefinition } from '../../../src/consensus/registry/storages.js'
import type { NewTransfer } from '../../../src/consensus/registry/transfers.js'
import type { Deeds } from './deeds.js'
import type { Row } from './entities.js'
import type { Stage } from './stage.js'

export const OVERWORLD = 'overworld'

/** Describes new entities, each with an id and a place of its own, and records that they may exist from now on. */
export class Blueprints {
  constructor(
    private readonly stage: Stage,
    private readonly deeds: Deeds,
  ) {}

  anchor(world: string): NewAnchor & Row {
    const place = this.#placeIn(world)
    return { id: this.#newId(), storage: `chest-${place.position.x}`, ...place, metadata: { owner: 'ann' } }
  }

  transfer(from: string, to: string): NewTransfer & Row {
    return { id: this.#newId(from, to), from, to, items: ['mod:sand'], rate: 8, enabled: false }
  }

  hopper(anchor: string, world: string): NewContainerTransfer & Row {
    return { id: this.#newId(anchor), anchor, direction: 'output', ...this.#placeIn(world) }
  }

  storage(): NewStorageDefinition {
    const id = `drive-${this.stage.serial()}`
    this.deeds.creating(id)
    return { id, metadata: { owner: 'ann' } }
  }

  #placeIn(world: string): Pick<NewAnchor, 'world' | 'position'> {
    return { world, position: { x: this.stage.serial(), y: 64, z: 0 } }
  }

  #newId(...anchors: string[]): string {
    const id = this.stage.newId()
    this.deeds.creating(id, anchors)
    return id
  }
}
