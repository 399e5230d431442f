import { type Anchor, anchorOf } from '../../src/consensus/registry/anchor.js'
import { ANCHOR_PREFIX } from '../../src/consensus/registry/keys.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Run } from '../run/run.js'
import { strongKeysOf } from '../strong/access.js'
import type { Checker } from './checker.js'

const EDGE = 2 ** 31 - 1
const EVERYWHERE = { from: { x: -EDGE, y: -EDGE, z: -EDGE }, to: { x: EDGE, y: EDGE, z: EDGE } }

/** Searches by place find the anchors that a scan of the strong keys finds (H3). */
export function anchorsFound(run: Run): Checker {
  const observe = () => {
    for (const { name, node, number } of run.cluster.servers) {
      // A search is refused before the first load.
      if (node === undefined || !coreOf(node).hasLoaded) continue
      const anchors = strongKeysOf(node).list(ANCHOR_PREFIX).map(anchorOf)
      for (const world of new Set(anchors.map((anchor) => anchor.world))) {
        run.checked('H3')
        const expected = idsOf(anchors.filter((anchor) => anchor.world === world))
        const found = idsOf(search(node, world))
        if (found === expected) continue
        run.fail('H3', `${name} finds anchors ${found} in ${world}, and has ${expected}`, number)
      }
    }
  }
  return { invariants: ['H3'], observe, atEnd: observe }
}

function search({ anchors }: MeshNode, worldId: string): Anchor[] {
  return anchors.inBox({ worldId, ...EVERYWHERE })
}

function idsOf(anchors: readonly Anchor[]): string {
  return anchors
    .map(({ id, version }) => `${id}@${version}`)
    .sort()
    .join(' ')
}
