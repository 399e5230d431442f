import { InvalidArgumentError } from '../../base/model/errors.js'
import { checkWorldId } from '../../base/model/names.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { checkPosition, type Position, WorldPosition } from '../../base/model/world-position.js'
import type { Anchor } from './anchor.js'
import type { AnchorPlaces } from './anchor-places.js'
import { squaredDistance } from './core/position-tree.js'
import { MAX_PAGE_SIZE } from './pages.js'

/** A box in a world, given by two opposite corners. Both corner blocks are inside the box. */
export interface WorldBox {
  /** Id of the world. */
  readonly worldId: string
  /** One corner. */
  readonly from: Position
  /** The opposite corner. */
  readonly to: Position
}

/** Which anchors count as near. */
export interface NearestOptions {
  /** The maximum number of anchors to return, from 1 to 10,000. Default 1. */
  readonly limit?: number
  /** The maximum straight-line distance in blocks. Default: unlimited. */
  readonly within?: number
}

/** Finds anchors by place, synchronously, in this server's copy of the strong keys. */
export class AnchorSearch {
  constructor(private readonly places: AnchorPlaces) {}

  at(place: WorldPosition): Anchor | undefined {
    requirePlace(place)
    return this.places.of(place.worldId).get(place.position)?.read()
  }

  inBox(box: WorldBox): Anchor[] {
    requireKnownOptions('anchors.inBox', box, { worldId: true, from: true, to: true })
    const corners = { from: checkPosition(box.from), to: checkPosition(box.to) }
    const found = this.places.of(checkWorldId(box.worldId)).inBox(corners)
    return found.map(({ value }) => value.read())
  }

  nearest(place: WorldPosition, options: NearestOptions): Anchor[] {
    requirePlace(place)
    requireKnownOptions('anchors.nearest', options, { limit: true, within: true })
    const { limit = 1, within = Number.POSITIVE_INFINITY } = options
    if (!Number.isInteger(limit) || limit < 1 || limit > MAX_PAGE_SIZE)
      throw new InvalidArgumentError(`limit: a whole number of 1 to ${MAX_PAGE_SIZE} expected`)
    if (!(within >= 0)) throw new InvalidArgumentError('within: a distance of at least 0 expected')
    const anchors: Anchor[] = []
    for (const near of this.places.of(place.worldId).byDistance(place.position)) {
      if (squaredDistance(near, place.position) > within ** 2) break
      anchors.push(near.value.read())
      if (anchors.length === limit) break
    }
    return anchors
  }
}

function requirePlace(place: WorldPosition): void {
  if (!(place instanceof WorldPosition))
    throw new InvalidArgumentError(
      "a WorldPosition expected, such as new WorldPosition('overworld', { x: 0, y: 64, z: 0 })",
    )
}
