import type { NewAnchor } from '../../../src/consensus/registry/anchors.js'
import type { NewContainerTransfer } from '../../../src/consensus/registry/container-transfers.js'
import type { NewStorageDefinition } from '../../../src/consensus/registry/storages.js'
import type { NewTransfer } from '../../../src/consensus/registry/transfers.js'
import { NETHER } from '../../run/for-storage-mod.js'
import { type Blueprints, OVERWORLD } from './blueprints.js'
import type { Deeds } from './deeds.js'
import type { Kind, Row } from './entities.js'
import type { Host, Stage } from './stage.js'
import { Table } from './table.js'

export interface Tables {
  readonly anchors: Table<NewAnchor & Row>
  readonly transfers: Table<NewTransfer & Row>
  readonly storages: Table<NewStorageDefinition>
  readonly hoppers: Table<NewContainerTransfer & Row>
}

/** Every server that has existing rows has an anchor here, and the mesh can take only one of them. */
const SPAWN = { x: 0, y: 64, z: 0 }

/** Draws the tables with which a server first meets the mesh. Most servers have been played on before. */
export function drawTables(stage: Stage, deeds: Deeds, blueprints: Blueprints, server: Host): Tables {
  const isNew = stage.random.chance(0.15)
  const policy = stage.random.pick(['adopt', 'adopt', 'adopt', 'keep', 'discard'] as const)
  const worlds = policy !== 'discard' && stage.random.chance(0.3) ? [OVERWORLD] : undefined
  const [one, other] = [blueprints.anchor(OVERWORLD), blueprints.anchor(OVERWORLD)]
  const clashing = { ...blueprints.anchor(OVERWORLD), position: SPAWN }
  const misnamed = { ...blueprints.anchor(OVERWORLD), id: `chest-of-${server.name}` }
  const doubtful = new Set([clashing.id, misnamed.id])
  const tableOf = <New extends Row>(kind: Kind, rows: readonly New[], only?: readonly string[]) => {
    const existing = isNew ? [] : rows
    const table = new Table(stage, deeds, { kind, server, existing, policy, doubtful, worlds: only })
    for (const row of existing) {
      if (policy === 'discard') deeds.deleting(row.id)
      if (policy === 'adopt' && table.follows(row) && !doubtful.has(row.id)) deeds.created(row.id)
    }
    return table
  }
  return {
    anchors: tableOf('anchors', [one, clashing, misnamed, other, blueprints.anchor(NETHER)], worlds),
    transfers: tableOf('transfers', [blueprints.transfer(one.id, other.id)]),
    storages: tableOf('storages', [blueprints.storage()]),
    hoppers: tableOf('hoppers', [blueprints.hopper(one.id, OVERWORLD)], worlds),
  }
}
