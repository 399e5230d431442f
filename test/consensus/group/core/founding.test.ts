import t from 'tap'
import { Founding, type FoundingView } from '../../../../src/consensus/group/core/founding.js'
import {
  advertisementFromValue,
  advertisementToValue,
  type GroupAdvertisement,
} from '../../../../src/consensus/group/core/group-advertisement.js'

const GRACE_MS = 2_000
const NONE: GroupAdvertisement = {
  groupId: '',
  members: undefined,
  isLed: false,
  isFounding: false,
  ended: [],
  renamesAt: 0,
  retirementsAt: 0,
}
const MEMBER: GroupAdvertisement = { ...NONE, groupId: 'ab', isLed: true }

const founding = (mayHaveBelonged = false) =>
  new Founding({ serverId: 'm', graceMs: GRACE_MS, mayHaveBelonged })
const view = (
  nowMs: number,
  advertisements: Record<string, GroupAdvertisement> = {},
  ...unheard: string[]
): FoundingView => ({
  nowMs,
  advertisements: new Map(Object.entries(advertisements)),
  unheard,
  isChosen: true,
})

t.test('a server that never ran before, without peers, founds at once', async (t) => {
  t.equal(founding().isDue(view(0)), true)
})

t.test('one that has lost its journal asks each server that dials in', async (t) => {
  const one = founding(true)
  t.equal(one.isDue(view(0)), false)
  t.equal(one.isDue(view(1_000_000)), false, 'no answer: no group')
  t.equal(one.isDue(view(1_000_000, { a: MEMBER })), false)
  t.equal(one.isReady, false)
  t.equal(one.isDue(view(1_000_001, { a: NONE })), false, 'there may be others')
  t.equal(one.isReady, true)
  t.equal(one.isDue(view(1_000_001 + GRACE_MS, { a: NONE })), true)
})

t.test('every configured peer must say that there is no group', async (t) => {
  const one = founding()
  t.equal(one.isDue(view(0, {}, 'ws://a:1')), false)
  t.equal(one.isDue(view(GRACE_MS, { b: NONE }, 'ws://a:1')), false)
  t.equal(one.isDue(view(2 * GRACE_MS, { b: NONE, a: NONE })), false)
  t.equal(one.isDue(view(2 * GRACE_MS + 1, { b: NONE }, 'ws://a:1')), false, 'the link broke: from the start')
  t.equal(one.isDue(view(3 * GRACE_MS, { b: NONE, a: NONE })), false)
  t.equal(
    one.isDue(view(4 * GRACE_MS, { b: NONE, a: NONE, c: MEMBER })),
    false,
    'one that dialled in knows better',
  )
  t.equal(one.isDue(view(4 * GRACE_MS, { b: NONE, a: NONE })), false)
  t.equal(one.isDue(view(5 * GRACE_MS, { b: NONE, a: NONE })), true)
})

t.test('of two servers that would found, the one with the lower name does', async (t) => {
  const ready = { ...NONE, isFounding: true }
  const one = founding()
  one.isDue(view(0, { a: ready, z: ready }))
  t.equal(one.isDue(view(GRACE_MS, { a: ready, z: ready })), false)
  t.equal(one.isDue(view(GRACE_MS, { a: NONE, z: ready })), true)
})

t.test('a heartbeat of an earlier version knows of no renamed item', async (t) => {
  const advertisement = { ...NONE, groupId: 'g', renamesAt: 7 }
  const value = advertisementToValue(advertisement) as unknown[]
  t.strictSame(advertisementFromValue(value as never), advertisement)
  t.equal(advertisementFromValue(value.slice(0, 5) as never).renamesAt, 0)
})
