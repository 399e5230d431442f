import fc from 'fast-check'
import t from 'tap'
import { CANDIDACIES, choose, type Elector } from '../../../../src/consensus/group/core/nomination.js'

const server = (name: string, more: Partial<Elector> = {}): Elector => ({
  replica: `${name}@1`,
  address: `ws://${name}`,
  candidacy: 'lasting',
  ...more,
})
const listing = (...servers: Elector[]) => servers.map((each) => ({ address: each.address, server: each }))
const [a, b, c] = [server('a'), server('b'), server('c')]

t.test('a server nominates the first name among itself and its peers', async (t) => {
  const expected = { kind: 'nominated', nominee: 'a@1', dissenters: ['c'] }
  const agreeing = server('a', { nominee: 'a@1' })
  t.same(choose(b, listing(c, b, agreeing)), expected)
  t.same(choose(b, listing(c, agreeing)), expected, 'its own address may be missing')
})

t.test('a named founder comes before a lasting server, and that before one without a disk', async (t) => {
  const forgetful = server('a', { candidacy: 'memory-only' })
  t.match(choose(b, listing(forgetful, server('c', { candidacy: 'named' }))), { nominee: 'c@1' })
  t.match(choose(b, listing(forgetful, c)), { nominee: 'b@1' })
  t.match(choose(server('b', { candidacy: 'none' }), listing(forgetful)), { nominee: 'a@1' })
})

t.test('nobody is nominated where the list does not decide', async (t) => {
  const silent = { address: 'ws://c', server: undefined }
  t.same(choose(a, [...listing(b), silent]), { kind: 'unheard', addresses: ['ws://c'] })
  t.same(choose(a, []), { kind: 'no-witness' })
  t.same(choose(a, [...listing(a), { address: 'ws://localhost', server: a }]), { kind: 'no-witness' })
  t.same(choose(a, [{ address: 'ws://balancer', server: b }]), { kind: 'no-witness' })
  t.same(choose(a, listing(b, server('c', { candidacy: undefined }))), { kind: 'abstention', servers: ['c'] })
  const [one, other] = [server('a', { candidacy: 'none' }), server('b', { candidacy: 'none' })]
  t.same(choose(one, listing(other)), { kind: 'no-candidate' })
})

t.test('whatever the lists are, no two founders have a server in common', async (t) => {
  const names = [...'abcdef']
  const setting = fc.record({ candidacy: fc.constantFrom(...CANDIDACIES), peers: fc.subarray(names) })
  let foundings = 0
  fc.assert(
    fc.property(fc.array(setting, { minLength: names.length, maxLength: names.length }), (settings) => {
      const round = (servers: Elector[]) =>
        servers.map((self, at) =>
          choose(self, listing(...settings[at]!.peers.map((peer) => servers[names.indexOf(peer)]!))),
        )
      const servers = names.map((name, at) => server(name, { candidacy: settings[at]!.candidacy }))
      const nominating = round(servers).map((choice, at) => ({
        ...servers[at]!,
        nominee: choice.kind === 'nominated' ? choice.nominee : undefined,
      }))
      const circles = round(nominating).flatMap((choice, at) =>
        choice.kind === 'nominated' &&
        choice.nominee === servers[at]!.replica &&
        choice.dissenters.length === 0
          ? [...new Set([names[at], ...settings[at]!.peers])]
          : [],
      )
      if (circles.length > 0) foundings++
      return new Set(circles).size === circles.length
    }),
    { numRuns: 2_000, seed: 1 },
  )
  t.ok(foundings > 100, 'many of the drawn lists give a founder')
})
