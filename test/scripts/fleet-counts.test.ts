/** A hub's cost lies in its frames, so this test holds them for the smallest mesh of `bench busy --servers` that has hubs. */
import t from 'tap'
import { figuresOf } from '../../scripts/bench/fleet/fleet.js'
import { playInVirtualTime } from '../../scripts/bench/fleet/in-virtual-time.js'

/** About a tenth above the present counts. Without rounds they are 330, 1,650 and 1,970. */
const MOST_FRAMES = { ordinary: 155, hub: 810, keeper: 370 }

t.test('the frames of 17 light servers do not grow', async (t) => {
  const setup = {
    servers: 17,
    game: 'light',
    system: 'links',
    keepers: 'named',
    isFull: false,
    warmUpSeconds: 3,
    seconds: 2,
  } as const
  const { pace, roles, visible_ms } = figuresOf(await playInVirtualTime(setup))
  t.ok(pace >= 0.9, `the game has done ${pace} of its work`)
  for (const [role, most] of Object.entries(MOST_FRAMES))
    t.ok(roles[role]!.frames_per_s <= most, `${role}: ${roles[role]!.frames_per_s} frames a second`)
  t.ok(visible_ms!.p99 <= 350, `others see a move after ${visible_ms!.p99} virtual ms`)
})
