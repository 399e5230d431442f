import { readFileSync } from 'node:fs'
import t from 'tap'
import { MAX_MESSAGE_BYTES } from '../../../../src/base/codec/wire-value.js'
import { STATE_MACHINE_LIMITS } from '../../../../src/consensus/kv/limits.js'
import {
  decodeHolding,
  decodeRetirement,
  encodeHolding,
  encodeRetirement,
  type Holding,
  type Retirement,
} from '../../../../src/mesh/membership/core/retirement.js'
import { fencedEntry, Retiring, type SeenMember } from '../../../../src/mesh/membership/core/retiring.js'
import { isUpTo } from '../../../../src/state/model/fold.js'

/** Servers with what they hold, and strong keys that take one change at a time. Each acts by what `Retiring` says. */
class Story {
  readonly entries = new Map<string, Retirement>()
  readonly holdings = new Map<string, Map<string, Holding>>()
  /** Server → replica → number. */
  readonly held = new Map<string, Record<string, number>>()
  readonly members = new Map<string, SeenMember>()
  readonly lines: string[] = []

  constructor(held: Readonly<Record<string, Record<string, number>>>) {
    for (const [server, rows] of Object.entries(held)) {
      this.held.set(server, { ...rows })
      this.members.set(server, { replica: `${server}@1`, isAlive: true, isLasting: !server.startsWith('m') })
    }
  }

  do(command: string): void {
    const [what, ...names] = command.split(' ') as [string, ...string[]]
    this.lines.push('', command, '----')
    for (const name of names) this.one(what, name)
  }

  private one(what: string, name: string): void {
    const seen = this.members.get(name)
    if (what === 'retire') {
      const last = this.members.get(name)!.replica
      this.members.delete(name)
      this.entries.set(name, fencedEntry(last, 'op', this.entries.get(name)))
      this.holdings.delete(name)
    } else if (what === 'rejoins') {
      this.members.set(name, { replica: `${name}@2`, isAlive: true, isLasting: true })
      this.held.set(name, { 'b@1': 3, 'x@1': 9 })
    } else if (what === 'returns') {
      this.members.set(name, { ...seen!, isAlive: true })
      this.held.set(name, { 'b@1': 3, 'x@1': 9, 'x@2': 4 })
    } else if (what === 'away') this.members.set(name, { ...seen!, isAlive: false })
    else if (what === 'merges') this.merge(name)
    else if (what === 'stops')
      this.members.set(name, {
        ...seen!,
        isAlive: false,
        standing: { replica: seen!.replica, knows: [], portions: [] },
      })
    else if (what === 'forgets') {
      this.members.set(name, { ...seen!, replica: `${name}@2` })
      this.held.set(name, {})
    } else if (what === 'turn') this.turn(name)
    else if (what === 'done') {
      const entry = this.entries.get(name)!
      const [portion] = entry.portions
      const mayEnd = this.retiring.mayEnd(name, '')
      this.lines.push(`  ${name}: ${mayEnd ? 'over' : 'waits for what it was to reclaim itself'}`)
      if (mayEnd)
        this.entries.set(name, { ...entry, phase: 'over', portions: [{ ...portion!, isDone: true }] })
    } else throw new Error(what)
  }

  /** Takes from the other members whatever the retirements allow. */
  private merge(self: string): void {
    const own = this.held.get(self)!
    for (const member of this.members.keys())
      for (const [replica, number] of Object.entries(this.held.get(member)!))
        if (number > (own[replica] ?? 0) && this.retiring.takes('', replica, number)) {
          own[replica] = number
          this.lines.push(`  ${self} holds ${replica} ${number}`)
        }
  }

  private get retiring(): Retiring {
    return new Retiring(this.entries, this.holdings)
  }

  private turn(self: string): void {
    const mesh = { self, members: this.members, hasLeft: (server: string) => !this.members.has(server) }
    for (const [server, entry] of this.entries) {
      const { retiring } = this
      const step = retiring.next(server, mesh)
      const say = (text: string) => this.lines.push(`  ${self} about ${server}: ${text}`)
      switch (step?.do) {
        case undefined: {
          const missing = entry.phase === 'fenced' ? retiring.missing(server, mesh) : []
          if (missing.length > 0) say(`waits for ${missing.join(' ')}`)
          for (const portion of entry.phase === 'taken' ? entry.portions : []) {
            const heir = retiring.heirOf(portion)
            if (heir?.server === self)
              say(`folds it${heir.after.length > 0 ? ` after ${heir.after.join(' ')}` : ''}`)
          }
          break
        }
        case 'report': {
          const rows = Object.entries(this.held.get(self)!)
            .filter(([replica]) => isUpTo(replica, entry.last))
            .map(([replica, number]) => ({ replica, number }))
          const { replica } = this.members.get(self)!
          const report = { replica, knows: [...this.members.keys()], portions: [{ partition: '', rows }] }
          const reports = this.holdings.get(server) ?? new Map<string, Holding>()
          this.holdings.set(server, reports.set(self, decodeHolding(encodeHolding(report))))
          say(`reports ${rows.map((row) => `${row.replica} ${row.number}`).join(', ') || 'nothing'}`)
          break
        }
        case 'reclaim': {
          const { portions } = step
          this.entries.set(server, decodeRetirement(encodeRetirement({ ...entry, phase: 'taken', portions })))
          for (const { rows, successor } of portions)
            say(
              `${successor} reclaims ${rows.map((row) => `${row.replica} ${row.number}`).join(', ') || 'nothing'}`,
            )
          break
        }
        case 'report-again': {
          this.entries.set(server, { ...entry, phase: 'fenced' })
          this.holdings.delete(server)
          say('no remaining member has reported the last writes: all report again')
        }
      }
    }
  }
}

const STORIES: Readonly<
  Record<string, { held: Record<string, Record<string, number>>; commands: string[] }>
> = {
  'two servers at once': {
    held: { a: { 'x@1': 5, 'y@1': 7 }, b: { 'x@1': 9 }, c: {}, x: {}, y: {} },
    commands: ['retire x y', 'turn a b c', 'turn c b a', 'turn a b c', 'done x y'],
  },
  'a member is away, and is retired in turn': {
    held: { a: { 'x@1': 5 }, b: { 'x@1': 9 }, c: { 'x@1': 12 }, x: {} },
    commands: ['away c', 'retire x', 'turn a b', 'turn a', 'retire c', 'turn a b', 'turn a', 'turn a b'],
  },
  'the only holder of the last writes forgets them before they are fetched': {
    held: { a: { 'x@1': 5 }, m: { 'x@1': 9 }, x: {} },
    commands: ['retire x', 'turn a m', 'turn a', 'forgets m', 'turn a', 'turn a m', 'turn a'],
  },
  'a member merges beyond its report, and the one that reported more is retired': {
    held: { a: { 'x@1': 5 }, b: { 'x@1': 5 }, m: { 'x@1': 9 }, x: {} },
    commands: ['retire x', 'turn b m', 'merges b', 'retire m', 'turn a', 'turn a', 'turn b a', 'turn a'],
  },
  'a member merges beyond its report, and the one that reported more forgets': {
    held: { a: { 'x@1': 5 }, b: { 'x@1': 5 }, m: { 'x@1': 9 }, x: {} },
    commands: ['retire x', 'turn b m', 'merges b', 'forgets m', 'turn m', 'turn a b m', 'turn a'],
  },
  'the one that reported more forgets, and stops with a standing report': {
    held: { a: { 'x@1': 5 }, b: { 'x@1': 5 }, m: { 'x@1': 9 }, x: {} },
    commands: ['retire x', 'turn b m', 'merges b', 'forgets m', 'stops m', 'turn a a', 'turn b a', 'turn a'],
  },
  'a report that another one covers lapses without a new round': {
    held: { a: { 'x@1': 9 }, m: { 'x@1': 9 }, n: { 'x@1': 9 }, x: {} },
    commands: ['retire x', 'turn a m n', 'forgets m', 'retire n', 'turn m', 'turn a'],
  },
  'a server that has left sends no report': {
    held: { a: { 'x@1': 5 }, x: { 'x@1': 9 } },
    commands: ['retire x', 'turn x a', 'turn a'],
  },
  'a successor is retired before it is done': {
    held: { a: { 'x@1': 5, 'b@1': 3 }, b: { 'x@1': 9 }, c: { 'b@1': 4 }, x: {} },
    commands: [
      'retire x',
      'turn a b c',
      'turn a',
      'turn b',
      'retire b',
      'turn a c',
      'turn a',
      'turn a c',
      'turn a c',
      'turn a c',
      'done b x b',
    ],
  },
  'a job passes to a later server of the same name, which is then retired too': {
    held: { b: { 'x@1': 9 }, c: {}, x: {} },
    commands: [
      'retire x',
      'turn b c b',
      'rejoins x',
      'retire b',
      'turn c',
      'away c',
      'turn x x x',
      'retire x',
      'returns c',
      'turn c c c',
      'done x b x',
    ],
  },
}

t.test('golden traces', async (t) => {
  const file = new URL('../../../../../test/mesh/membership/core/testdata/retiring.txt', import.meta.url)
  const traces = Object.entries(STORIES).map(([name, { commands, held }]) => {
    const story = new Story(held)
    for (const command of commands) story.do(command)
    return `# ${name}\n${story.lines.join('\n')}\n`
  })
  const found = traces.join('\n')
  if (process.env.UPDATE_TRACES === '1') (await import('node:fs')).writeFileSync(file, found)
  t.equal(found, readFileSync(file, 'utf8'))
})

t.test('what is taken in of a server that is gone', async (t) => {
  const fenced: Retirement = { last: 'x@2', by: 'a', phase: 'fenced', before: '', portions: [] }
  const rows = [{ replica: 'x@2', number: 7 }]
  const report: Holding = { replica: 'a@1', knows: ['a'], portions: [{ partition: '', rows }] }
  const reports = new Map([['x', new Map([['a', report]])]])
  const takes = (entry: Retirement, ...write: [string, string, number]) =>
    new Retiring(new Map([['x', entry]]), reports).takes(...write)
  t.ok(takes(fenced, '', 'x@2', 7), 'what somebody has reported')
  t.notOk(takes(fenced, '', 'x@2', 8), 'nothing beyond')
  t.notOk(takes(fenced, '', 'x@1', 1), 'an earlier incarnation that nobody has')
  t.ok(takes(fenced, '', 'x@3', 1), 'a later incarnation')
  t.ok(takes(fenced, '', 'y@1', 1), 'another server')
  const portion = { partition: '', successor: 'a', rows: [{ replica: 'x@2', number: 6 }], isDone: false }
  const taken: Retirement = { ...fenced, phase: 'taken', portions: [portion] }
  t.ok(takes(taken, '', 'x@2', 6))
  t.notOk(takes(taken, '', 'x@2', 7))
  t.notOk(takes(taken, 'world:w', 'x@2', 1))
  t.notOk(takes({ ...taken, phase: 'over' }, '', 'x@2', 1))
})

t.test('the names that a new round keeps let no member put its report off', async (t) => {
  const fenced: Retirement = { last: 'x@1', by: 'a', phase: 'fenced', before: '', portions: [] }
  const report = (replica: string): Holding => ({ replica, knows: ['off'], portions: [] })
  const mesh = { self: 'a', members: new Map(), hasLeft: (server: string) => server === 'x' }
  const mayDefer = (member: string) => {
    const reports = new Map([['x', new Map([[member, report(`${member}@1`)]])]])
    return new Retiring(new Map([['x', fenced]]), reports).mayDefer('x', report('a@1'), mesh)
  }
  t.strictSame([mayDefer('x'), mayDefer('b')], [false, true])
})

t.test('a report of 0.4.0 mentions no withdrawals', async (t) => {
  const report = decodeHolding(Buffer.from('8363614031826161616281826081826378403105', 'hex'))
  const portions = [{ partition: '', rows: [{ replica: 'x@1', number: 5 }], needsGame: false }]
  t.strictSame(report, { replica: 'a@1', knows: ['a', 'b'], portions })
})

t.test('the reports of the largest mesh name each member once, and fit into the store', async (t) => {
  const names = Array.from({ length: 1_023 }, (_, number) => `survival-${String(number).padStart(31, '0')}`)
  const members = new Map(
    names.map((name) => [name, { replica: `${name}@1`, isAlive: true, isLasting: true }]),
  )
  const reports = new Map<string, Holding>()
  const retiring = new Retiring(
    new Map([['x', fencedEntry('x@1', 'x', undefined)]]),
    new Map([['x', reports]]),
  )
  const meshOf = (self: string) => ({ self, members, hasLeft: () => false })
  for (const name of names) {
    const portions = [{ partition: '', rows: [{ replica: 'x@1', number: 7 }] }]
    reports.set(name, { replica: `${name}@1`, knows: retiring.toName('x', meshOf(name)), portions })
  }
  t.equal([...reports.values()].flatMap(({ knows }) => knows).length, names.length)
  t.ok(
    [...reports.values()].every(
      (report) => encodeHolding(report).length <= STATE_MACHINE_LIMITS.maxValueBytes,
    ),
  )
  t.match(retiring.next('x', meshOf(names[0]!)), { do: 'reclaim' })
})

t.test('a server that knows no other member does not take its own report for all of them', async (t) => {
  const entry = { last: 'lost@1', by: 'lost', phase: 'fenced', before: '', portions: [] } as const
  const report = { replica: 'new@1', knows: ['new'], portions: [] }
  const retiring = new Retiring(new Map([['lost', entry]]), new Map([['lost', new Map([['new', report]])]]))
  const next = (isLoading: boolean, voters: string[]) => {
    const members = new Map([['new', { replica: 'new@1', isAlive: true, isLasting: true, isLoading }]])
    return retiring.next('lost', { self: 'new', members, voters, hasLeft: () => false })?.do
  }
  t.same([next(true, []), next(false, ['keeper']), next(false, ['new'])], [undefined, undefined, 'reclaim'])
})

t.test('a report that is larger than a frame is encoded without an error', async (t) => {
  const rows = Array.from({ length: 20 }, (_, index) => ({
    replica: `${'s'.repeat(60)}@${index}`,
    number: 1,
  }))
  const portions = Array.from({ length: 256 }, (_, index) => ({ partition: `world:${index}`, rows }))
  t.ok(encodeHolding({ replica: 'a@1', knows: [], portions }).length > MAX_MESSAGE_BYTES)
})

t.test('a later server of the retired name is awaited if only a stopped member has met it', async (t) => {
  const missingWith = (replica: string) => {
    const portions = [{ partition: '', rows: [{ replica, number: 1 }] }]
    const members = new Map<string, SeenMember>([
      ['a', { replica: 'a@1', isAlive: true, isLasting: true }],
      [
        'b',
        {
          replica: 'b@1',
          isAlive: false,
          isLasting: true,
          standing: { replica: 'b@1', knows: ['x'], portions },
        },
      ],
    ])
    const own: Holding = {
      replica: 'a@1',
      knows: [],
      portions: [{ partition: '', rows: [{ replica: 'x@1', number: 1 }] }],
    }
    const retiring = new Retiring(
      new Map([['x', fencedEntry('x@1', 'a', undefined)]]),
      new Map([['x', new Map([['a', own]])]]),
    )
    return retiring.missing('x', { self: 'a', members, hasLeft: (server) => server === 'x' })
  }
  t.strictSame([missingWith('x@1'), missingWith('x@2')], [[], ['x']])
})
