import fc from 'fast-check'
import t from 'tap'
import { MAX_COORDINATE, type Position } from '../../../../src/base/model/world-position.js'
import {
  type Box,
  type Placed,
  PositionTree,
  squaredDistance,
} from '../../../../src/consensus/registry/core/position-tree.js'

/** Around a few places, so that cubes are divided deeply, and at the edges of the world. */
const coordinate = fc.oneof(
  { weight: 6, arbitrary: fc.integer({ min: -5, max: 5 }) },
  { weight: 2, arbitrary: fc.integer({ min: 1_000_000, max: 1_000_020 }) },
  { weight: 1, arbitrary: fc.constantFrom(MAX_COORDINATE, MAX_COORDINATE - 1, -MAX_COORDINATE) },
  { weight: 1, arbitrary: fc.integer({ min: -MAX_COORDINATE, max: MAX_COORDINATE }) },
)
const position: fc.Arbitrary<Position> = fc.record({ x: coordinate, y: coordinate, z: coordinate })
const box: fc.Arbitrary<Box> = fc.record({ from: position, to: position })

const change = fc.record({ at: position, value: fc.option(fc.nat(), { nil: undefined }) })

/** The same answers from a list. */
class NaiveTree {
  points: Placed<number>[] = []

  delete(at: Position): boolean {
    const { length } = this.points
    this.points = this.points.filter((point) => squaredDistance(point, at) > 0)
    return this.points.length < length
  }

  set(at: Position, value: number): void {
    this.delete(at)
    this.points.push({ ...at, value })
  }

  inBox({ from, to }: Box): Placed<number>[] {
    const between = (value: number, one: number, other: number) => (value - one) * (value - other) <= 0
    return this.points.filter(
      ({ x, y, z }) => between(x, from.x, to.x) && between(y, from.y, to.y) && between(z, from.z, to.z),
    )
  }

  byDistance(center: Position): Placed<number>[] {
    return [...this.points].sort(
      (left, right) => squaredDistance(left, center) - squaredDistance(right, center) || inOrder(left, right),
    )
  }
}

function inOrder(left: Position, right: Position): number {
  return left.x - right.x || left.y - right.y || left.z - right.z
}

t.test('a tree answers as a list does, whatever comes and goes', async (t) => {
  let found = 0
  fc.assert(
    fc.property(
      fc.array(change, { minLength: 1, maxLength: 200 }),
      fc.array(box, { minLength: 1, maxLength: 5 }),
      (changes, boxes) => {
        const tree = new PositionTree<number>()
        const naive = new NaiveTree()
        for (const { at, value } of changes) {
          if (value === undefined) t.equal(tree.delete(at), naive.delete(at))
          else {
            tree.set(at, value)
            naive.set(at, value)
          }
        }
        t.equal(tree.size, naive.points.length)
        for (const { at } of changes)
          t.equal(tree.get(at), naive.points.find((point) => squaredDistance(point, at) === 0)?.value)
        for (const each of boxes) {
          const inside = naive.inBox(each).sort(inOrder)
          found += inside.length
          t.strictSame(tree.inBox(each).sort(inOrder), inside)
          t.strictSame([...tree.byDistance(each.from)], naive.byDistance(each.from))
        }
        for (const { at } of changes) tree.delete(at)
        t.equal(tree.size, 0)
        t.same([...tree.byDistance({ x: 0, y: 0, z: 0 })], [])
      },
    ),
    { numRuns: 300 },
  )
  t.ok(found > 100, `${found} values in boxes`)
})
