import { ifReadable } from '../../base/codec/readable.js'
import { type Position, textOfSegment } from '../../base/model/world-position.js'
import type { StrongChange, StrongKeys } from '../group/strong-keys.js'
import type { KeyValue } from '../kv/key-value-store.js'
import { type Anchor, anchorOf } from './anchor.js'
import { PositionTree } from './core/position-tree.js'
import { ANCHOR_PREFIX, anchorKey, lastSegment, PLACE_PREFIX, worldPrefix } from './keys.js'
import { text } from './values.js'

/**
 * A spatial index of anchors, with one octree per world. A tree is built on the first search in its world and then
 * follows the strong keys. Worlds without anchors have no tree.
 */
export class AnchorPlaces {
  /** One index for each world that was searched, removed with its last anchor. */
  private readonly worlds = new Map<string, PositionTree<PlacedAnchor>>()

  constructor(private readonly store: StrongKeys) {
    store.watch(PLACE_PREFIX, (change) => this.changed(change))
    store.watch(ANCHOR_PREFIX, (change) => this.described(change))
  }

  of(world: string): PositionTree<PlacedAnchor> {
    const known = this.worlds.get(world)
    if (known) return known
    const tree = new PositionTree<PlacedAnchor>()
    for (const place of this.store.list(worldPrefix(world))) this.add(tree, place)
    if (tree.size > 0) this.worlds.set(world, tree)
    return tree
  }

  private add(tree: PositionTree<PlacedAnchor>, place: KeyValue): void {
    tree.set(positionOf(place.key), new PlacedAnchor(this.store, place))
  }

  /** Invalidates the cached copies of anchors that have changed. */
  private described(change: StrongChange): void {
    if (change.kind === 'reset') return
    for (const event of change.events) {
      if (event.kind !== 'put' || this.worlds.size === 0) continue
      const placed = ifReadable(() => anchorOf(event.current))
      // The position of an unreadable anchor is unknown, so every tree must be rebuilt.
      if (placed === undefined) this.worlds.clear()
      else this.worlds.get(placed.world)?.get(placed.position)?.forget()
    }
  }

  private changed(change: StrongChange): void {
    // Changes were missed, so the next search rebuilds its tree from the strong keys.
    if (change.kind === 'reset') {
      this.worlds.clear()
      return
    }
    for (const event of change.events) {
      const key = event.kind === 'put' ? event.current.key : event.key
      const world = textOfSegment(key.slice(PLACE_PREFIX.length, key.lastIndexOf('/')))
      const tree = this.worlds.get(world)
      if (tree === undefined) continue
      if (event.kind === 'put') this.add(tree, event.current)
      else if (tree.delete(positionOf(key)) && tree.size === 0) this.worlds.delete(world)
    }
  }
}

/** The anchor at one position, decoded lazily and cached until it changes. */
export class PlacedAnchor {
  private anchor: Anchor | undefined

  /** `place` is the key of the position; its value names the anchor. */
  constructor(
    private readonly store: StrongKeys,
    private readonly place: KeyValue,
  ) {}

  /**
   * Returns the anchor. Every position key among the strong keys has one (RAFT-16).
   * @throws FrameError if a later version wrote the anchor
   */
  read(): Anchor {
    this.anchor ??= anchorOf(this.store.get(anchorKey(text(this.place.value)))!)
    return this.anchor
  }

  /** Invalidates the cached anchor. */
  forget(): void {
    this.anchor = undefined
  }
}

function positionOf(key: string): Position {
  const [x, y, z] = lastSegment(key).split(',')
  return { x: Number(x), y: Number(y), z: Number(z) }
}
