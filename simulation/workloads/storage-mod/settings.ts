import type { ContainerTransfer } from '../../../src/consensus/registry/container-transfer.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { entitiesOf, KINDS, type Kind, type Row } from './entities.js'
import type { Feature, Host, Stage } from './stage.js'

type Fields = Readonly<Record<string, unknown>>

const METADATA = [{ owner: 'bob' }, { colour: 'red' }]
const OF_TRANSFERS = {
  items: [['mod:cobblestone'], ['mod:dirt', 'mod:sand']],
  rate: [4, 32],
  leaveInStorage: [16, null],
  metadata: METADATA,
  enabled: [false, false, true],
}

/** The fields of each settings window, with the values that a player may choose. */
const WINDOWS: Readonly<Record<Kind, Readonly<Record<string, readonly unknown[]>>>> = {
  anchors: { metadata: METADATA, ownWorld: [false] },
  transfers: OF_TRANSFERS,
  storages: { metadata: METADATA, capacity: [{ kinds: 9 }, null] },
  hoppers: { ...OF_TRANSFERS, filter: ['whitelist', 'blacklist'], keepInContainer: [8, null] },
}

/** Players change settings. An update changes the fields that it names, and no others (X10). */
export class Settings implements Pick<Feature, 'play'> {
  constructor(private readonly stage: Stage) {}

  async play(server: Host, node: MeshNode): Promise<void> {
    const { random } = this.stage
    const kind = random.pick([...KINDS, 'hoppers'] as const)
    const [before] = random.shuffle(entitiesOf(node, kind))
    if (before === undefined) return
    const fields = Object.keys(WINDOWS[kind])
    const touched = random.shuffle(fields).slice(0, random.integer(1, 2))
    // The kind of a filter comes with its list, so that a hopper without a list has never had a filter.
    if (touched.includes('filter')) touched.push('items')
    const chosen = Object.fromEntries(touched.map((field) => [field, random.pick(WINDOWS[kind][field]!)]))
    // Some windows pass all of their fields, and those that the player has not touched are undefined.
    const changes = Object.fromEntries(
      (random.chance(0.5) ? fields : touched).map((field) => [field, chosen[field]]),
    )
    const entities = kind === 'hoppers' ? node.containerTransfers : node[kind]
    const after: Fields = {
      ...(await entities.update(before.id, changes, { expectedVersion: before.version! })),
    }
    const wanted: Fields = { ...before, ...(kind === 'hoppers' && impliedFilter(before, chosen)), ...chosen }
    for (const field of fields) {
      const [found, right] = [after[field], wanted[field]].map((value) => JSON.stringify(value ?? null))
      const told = `the update ${JSON.stringify(chosen)} of ${kind} leaves ${field} as ${found} instead of ${right}`
      this.stage.require('X10', server, found === right, told)
    }
  }
}

/** The first list of a hopper that has moved everything so far says what it shall move. */
function impliedFilter(hopper: Row, chosen: Fields): Fields {
  return (hopper as ContainerTransfer).items.length === 0 && chosen.items ? { filter: 'whitelist' } : {}
}
