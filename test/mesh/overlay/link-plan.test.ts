import t from 'tap'
import { LinkPlanner } from '../../../src/mesh/overlay/core/link-plan.js'
import { rank } from '../../../src/mesh/overlay/core/ranking.js'

/** Plans for an edge in a mesh of that size. */
function plan(planner: LinkPlanner, size: number, linked: Iterable<string>, stalled: readonly string[] = []) {
  const records = Array.from({ length: size }, (_, number) => {
    const server = `s${number}`
    const replica = `${server}@${String(number).padStart(4, '0')}`
    return [server, { replica, address: server, worlds: [], memoryOnly: false, hub: 'auto' }] as const
  })
  return planner.plan({
    ranking: rank(new Map(records), 16, () => false)!,
    worlds: [],
    voters: [],
    linked: new Set(linked),
    isAsked: false,
    isLive: () => true,
    isStalled: (server) => stalled.includes(server),
    viaOf: () => undefined,
  })
}

function pass(planner: LinkPlanner, rounds: number): void {
  for (let round = 0; round < rounds; round++) planner.nextRound()
}

t.test(
  'edges stay with their hubs while the list of hubs changes, and move when it has settled',
  async (t) => {
    let moved = 0
    for (let number = 50; number < 70; number++) {
      const planner = new LinkPlanner(`s${number}`)
      const { wanted: first } = plan(planner, 100, [])
      plan(planner, 100, first)
      for (const size of [200, 400, 800]) {
        pass(planner, 10)
        t.same(plan(planner, size, first).wanted, first)
      }
      pass(planner, 16)
      const { wanted: preferred } = plan(new LinkPlanner(`s${number}`), 800, [])
      t.same(plan(planner, 800, [...first, ...preferred]).wanted, preferred)
      if ([...preferred].some((hub) => !first.has(hub))) moved += 1
    }
    t.ok(moved >= 10, `${moved} of 20 edges moved`)
  },
)

t.test(
  'a new edge waits for its best hub before another feeds it, and changes its feeder only for that one',
  async (t) => {
    const planner = new LinkPlanner('s50')
    const { hubs, wanted } = plan(planner, 100, [])
    const [best, second] = [...wanted] as [string, string]
    const seed = hubs.find((hub) => !wanted.has(hub))!
    t.equal(plan(planner, 100, [seed]).feeder, undefined)
    pass(planner, 2)
    t.equal(plan(planner, 100, [seed]).feeder, seed)
    t.equal(plan(planner, 100, [seed, second]).feeder, seed)
    t.equal(plan(planner, 100, [seed, second, best]).feeder, best)
  },
)

t.test('a hub whose journal takes nothing feeds an edge only if its other hub is no better', async (t) => {
  const planner = new LinkPlanner('s50')
  const hubs = [...plan(planner, 100, []).wanted]
  pass(planner, 2)
  t.equal(plan(planner, 100, hubs, hubs).feeder, hubs[0])
  t.equal(plan(planner, 100, hubs, hubs.slice(0, 1)).feeder, hubs[1])
  t.equal(plan(planner, 100, hubs).feeder, hubs[0])
})

t.test('a host links with another one while the only hub of its world is stalled', async (t) => {
  const rankingWith = (hosts: readonly string[]) => {
    const records = Array.from({ length: 30 }, (_, number) => {
      const [server, replica] = [`s${number}`, `s${number}@${String(number).padStart(4, '0')}`]
      const worlds = hosts.includes(server) ? ['nether'] : []
      return [server, { replica, address: server, worlds, memoryOnly: false, hub: 'auto' }] as const
    })
    return rank(new Map(records), 16, () => false)!
  }
  const order = rankingWith([]).seats.map(({ server }) => server)
  const [hub, standIn, self] = [order[0]!, order.at(-2)!, order.at(-1)!]
  const wantedWhile = (stalled: readonly string[]) => {
    const { wanted } = new LinkPlanner(self).plan({
      ranking: rankingWith([hub, standIn, self]),
      worlds: ['nether'],
      voters: [],
      linked: new Set([hub]),
      isAsked: false,
      isLive: () => true,
      isStalled: (server) => stalled.includes(server),
      viaOf: () => undefined,
    })
    return [wanted.has(hub), wanted.has(standIn)]
  }
  t.same(wantedWhile([]), [true, false])
  t.same(wantedWhile([hub]), [true, true])
})

t.test('named keepers are hubs after the other lasting servers, unless they are preferred', async (t) => {
  const kinds = {
    keeper: { keeper: 'keeping' },
    preferred: { keeper: 'keeping', hub: 'prefer' },
    disposable: { retireAfterMs: 1 },
    memory: { memoryOnly: true },
    equal: { keeper: 'keeping', isUnplanned: true },
    game: {},
  } as const
  const records = Object.entries(kinds).map(([server, kind], age) => {
    const usual = {
      replica: `${server}@${age}`,
      address: server,
      worlds: [],
      memoryOnly: false,
      hub: 'auto',
    } as const
    return [server, { ...usual, ...kind }] as const
  })
  const { hubs, seats } = rank(new Map(records), 2, () => false)!
  const names = (ranked: typeof hubs) => ranked.map(({ server }) => server)
  t.strictSame(names(hubs), ['preferred', 'equal', 'game', 'keeper', 'disposable', 'memory'])
  t.ok(names(seats).indexOf('keeper') < names(seats).indexOf('game'), 'the votes go by seniority')
})
