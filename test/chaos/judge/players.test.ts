import t from 'tap'
import { type History, historyOf } from '../../../src/chaos/core/history/history.js'
import type { Gift, Inventory, Login, Move } from '../../../src/chaos/core/history/plays.js'
import type { Fault, HistoryLine, Withdrawal } from '../../../src/chaos/core/history/records.js'
import { withinRights } from '../../../src/chaos/core/judge/availability.js'
import { convergence } from '../../../src/chaos/core/judge/convergence.js'
import { events } from '../../../src/chaos/core/judge/events.js'
import { judge } from '../../../src/chaos/core/judge/judge.js'
import { locksOutlastDepartures } from '../../../src/chaos/core/judge/locks.js'
import { playerFiguresOf } from '../../../src/chaos/core/player-figures.js'
import { ATTEMPT, change, historyWith } from './small-history.js'

const GEM = 'game:gem'
const COUNT = 'inventories, debts and storages add up'
const GIFTS = 'only a crash takes a gift back'
const RETURN = 'every player can log in again'
const VAULTS = 'what was put away can be taken back'
const CRASH = { type: 'crash', server: 's1', at: 300 } as const

/** Steve has 64 gems and gives Alex 10 on s1. Both then log in on s2, where they are counted. */
interface Day {
  /** Whose save from s1 lacks the gift. */
  readonly lacking?: readonly string[]
  readonly gift?: Partial<Gift>
  /** Changes to Steve's login on s1, to his login on s2, and to his final inventory. */
  readonly first?: Partial<Login>
  readonly second?: Partial<Login>
  readonly inventory?: Partial<Inventory> | 'missing'
  readonly loadedAt?: number
  readonly inVault?: number
  readonly players?: { readonly unsavedStayMs?: number }
  readonly lines?: readonly HistoryLine[]
}

function historyOfDay(day: Day): History {
  const { lacking = [], inVault = 0, loadedAt = 3_000 } = day
  const player = (name: string, before: number, after: number): HistoryLine[] => {
    const isKept = !lacking.includes(name)
    const { first, second, inventory } = name === 'steve' ? day : ({} as Day)
    const login = { type: 'login', player: name, outcome: 'ok' } as const
    const loaded = { login: `${name}-1`, gift: isKept ? 7 : 0 }
    const held = { items: { [GEM]: isKept ? after : before }, debts: {}, awaited: [] }
    return [
      { ...login, id: `${name}-1`, server: 's1', start: 10, end: 20, loadedAt: 15, ...first },
      { ...login, id: `${name}-2`, server: 's2', start: 400, end: loadedAt, loadedAt, loaded, ...second },
      ...(inventory === 'missing'
        ? []
        : [{ type: 'inventory', player: name, login: `${name}-2`, ...held, ...inventory } as const]),
    ]
  }
  const players = {
    names: ['steve', 'alex'],
    saves: 'folder',
    created: { [GEM]: 64 },
    silentMs: 60_000,
    ...day.players,
  }
  const gift = { id: 'g', server: 's1', start: 200, number: 7, from: 'steve-1', to: 'alex-1', item: GEM }
  return historyOf([
    { type: 'run', scenario: 'day', title: '', seed: 1, servers: ['s2'], seconds: 1, players, converged: 1 },
    ...player('steve', 64, 54),
    ...player('alex', 0, 10),
    { type: 'gift', ...gift, amount: 10, outcome: 'ok', ...day.gift },
    ...(day.lines ?? []),
    { type: 'read', server: 's2', at: 1, quantities: [['vault:steve', GEM, String(inVault)]], anchors: [] },
  ])
}

/** Returns the checks that fail, and the items lost and duplicated. */
function judged(day: Day): [string[], number, number] {
  const { checks, tally } = judge(historyOfDay(day))
  const failed = checks.filter(({ verdict }) => verdict === 'fail').map(({ name }) => name)
  return [failed, tally.lost, tally.duplicated]
}

function fault(more: Partial<Fault>): Fault {
  const servers = ['s1']
  return {
    type: 'fault',
    title: 'f',
    start: 300,
    end: 9_000,
    servers,
    down: servers,
    lostDisk: [],
    effects: [],
    ...more,
  }
}

function move(more: Partial<Move>): Move {
  const attempt = { id: 'm', server: 's1', start: 100, end: 110, outcome: 'ok' } as const
  return {
    type: 'insert',
    ...attempt,
    login: 'steve-1',
    storage: 'vault:steve',
    asked: { [GEM]: 5 },
    moved: 5,
    ...more,
  }
}

t.test('inventories, debts and storages are counted together', async (t) => {
  t.strictSame(judged({}), [[], 0, 0])
  t.strictSame(judged({ inventory: { items: { [GEM]: 50 } }, inVault: 4 }), [[], 0, 0])
  t.strictSame(judged({ inventory: { debts: { [GEM]: -4 } }, inVault: 4 }), [[], 0, 0])
  t.strictSame(judged({ inVault: 4 }), [[COUNT], 0, 4])
  t.strictSame(judged({ inventory: { items: { [GEM]: 51 } } }), [[COUNT], 3, 0])
  t.strictSame(judged({ inventory: { debts: { [GEM]: 2 } } }), [[COUNT], 0, 2])
  t.strictSame(judged({ inventory: { items: { [GEM]: 53, 'game:other': 1 } } }), [[COUNT], 1, 1])
  t.strictSame(judged({ inVault: 5, lines: [CRASH, move({})] }), [[COUNT], 0, 5], 'a crash excuses no move')
})

t.test('a gift that a crash has cut in half is kept apart', async (t) => {
  const apart = (day: Day) => {
    const figures = playerFiguresOf(historyOfDay(day))
    return [...judged(day), figures.unsaved_gifts_lost, figures.unsaved_gifts_duplicated]
  }
  const lines = [CRASH]
  t.strictSame(apart({ lacking: ['steve'], lines }), [[], 0, 0, 0, 10])
  t.strictSame(apart({ lacking: ['alex'], lines }), [[], 0, 0, 10, 0])
  t.strictSame(apart({ lacking: ['steve', 'alex'], lines, gift: { outcome: 'unknown' } }), [[], 0, 0, 0, 0])
  t.strictSame(apart({ lacking: ['steve'], lines, inVault: 1 }), [[COUNT], 0, 1, 0, 10], 'and nothing else')
  t.strictSame(apart({ lacking: ['steve', 'alex'], gift: { outcome: 'failed' } }), [[], 0, 0, 0, 0])
})

t.test('a crash may take a deal back, but never half of it', async (t) => {
  const day = { gift: { isDeal: true }, lines: [CRASH] }
  t.strictSame(judged({ ...day, lacking: ['steve', 'alex'] }), [[], 0, 0])
  t.strictSame(judged({ ...day, lacking: ['steve'] }), [[COUNT, GIFTS], 0, 10])
  t.strictSame(judged({ ...day, lacking: ['alex'] }), [[COUNT, GIFTS], 10, 0])
})

t.test('without a crash, a gift must be in both saves', async (t) => {
  const doubled = [[COUNT, GIFTS], 0, 10]
  const lacking = ['steve']
  const restart = { type: 'start', server: 's1', at: 250 } as const
  t.strictSame(judged({ lacking, lines: [fault({})] }), doubled, 'the server had only stalled')
  t.strictSame(judged({ lacking: ['alex'] }), [[COUNT, GIFTS], 10, 0])
  t.strictSame(judged({ lacking: ['steve', 'alex'] }), [[GIFTS], 0, 0], 'although the count is right')
  t.strictSame(
    judged({ lacking, lines: [{ ...CRASH, at: 3_001 }] }),
    doubled,
    'it crashed after the take-over',
  )
  t.strictSame(judged({ lacking, lines: [{ ...CRASH, at: 5 }] }), doubled, 'it had crashed before the login')
  t.strictSame(judged({ lacking, lines: [{ ...CRASH, server: 's2' }] }), doubled, 'another server crashed')
  t.strictSame(judged({ lacking, lines: [restart, CRASH] }), doubled, 'a later process crashed')
  t.strictSame(
    judged({ lacking, lines: [CRASH], first: { savedAt: 250 } }),
    doubled,
    'the logout was confirmed',
  )
})

t.test('a server counts as crashed once it has been silent for as long as the game allows', async (t) => {
  const day = { lacking: ['steve'], lines: [fault({ end: 90_000 })] }
  t.strictSame(judged({ ...day, loadedAt: 60_300 }), [[], 0, 0])
  t.strictSame(judged({ ...day, loadedAt: 60_299 }), [[COUNT, GIFTS], 0, 10])
})

t.test('a full disk may take a deal back once its server has sent the players away', async (t) => {
  const day = {
    gift: { isDeal: true },
    lacking: ['steve', 'alex'],
    lines: [fault({ isDiskFull: true })],
    players: { unsavedStayMs: 2_000 },
  }
  const takenBack = [[GIFTS], 0, 0]
  t.strictSame(judged({ ...day, loadedAt: 2_300 }), [[], 0, 0])
  t.strictSame(judged({ ...day, loadedAt: 2_299 }), takenBack, 'they were still playing')
  t.strictSame(
    judged({ ...day, lines: [fault({ isDiskFull: true, end: 2_299 })] }),
    takenBack,
    'it was brief',
  )
  t.strictSame(judged({ ...day, lines: [fault({})] }), takenBack, 'the server had only stalled')
  t.strictSame(judged({ ...day, players: {} }), takenBack, 'the game waits for its disk')
  t.strictSame(judged({ ...day, lacking: ['steve'] }), [[COUNT, GIFTS], 0, 10], 'but never half of it')
})

t.test('a full disk excuses only the gifts of the seconds around its onset', async (t) => {
  const givenAt = (start: number) =>
    judged({
      gift: { start },
      lacking: ['steve'],
      lines: [fault({ isDiskFull: true, start: 20_000, end: 95_000 })],
      players: { unsavedStayMs: 2_000 },
      loadedAt: 90_000,
    })
  const [excused, doubled] = [
    [[], 0, 0],
    [[COUNT, GIFTS], 0, 10],
  ]
  t.strictSame([9_999, 10_000, 25_000, 25_001].map(givenAt), [doubled, excused, excused, doubled])
})

t.test('a clone passes for a restart of its server', async (t) => {
  const cloned = (more: Partial<Fault>) =>
    judged({ lacking: ['steve'], lines: [fault({ down: [], cloned: 's1', ...more })] })
  t.strictSame(cloned({}), [[], 0, 0])
  t.strictSame(cloned({ cloned: 's2' }), [[COUNT, GIFTS], 0, 10])
  t.strictSame(cloned({ start: 3_001 }), [[COUNT, GIFTS], 0, 10])
})

t.test('a lost disk excuses the moves that its server could not undo, and no others', async (t) => {
  const lost = fault({ lostDisk: ['s1'] })
  const majority = {
    type: 'deposit',
    id: 'd',
    server: 's1',
    client: 'c',
    start: 150,
    outcome: 'ok',
    majority: true,
  } as const
  const replicated = { ...majority, storage: 's', item: 'a:b', amount: 0 }
  t.strictSame(judged({ inVault: 5, lines: [lost, move({}), replicated] }), [[], 0, 0])
  t.strictSame(judged({ inVault: 6, lines: [lost, move({})] }), [[COUNT], 0, 1])
  t.strictSame(judged({ inVault: 5, lines: [lost, move({ outcome: 'failed' })] }), [[COUNT], 0, 5])
  const closed = { inVault: 5, first: { savedAt: 250 } }
  t.strictSame(judged({ ...closed, lines: [lost, move({})] }), [[], 0, 0], 'only that disk held it')
  t.strictSame(judged({ ...closed, lines: [lost, move({}), replicated] }), [[COUNT], 0, 5])
})

t.test('every player must get back in, with a save that is reconciled', async (t) => {
  t.strictSame(judged({ inventory: 'missing' }), [[RETURN], 0, 0])
  t.strictSame(judged({ inventory: { awaited: ['s1'] } }), [[RETURN], 0, 0])
  const second = { accepted: true }
  t.strictSame(judged({ second, lines: [CRASH] }), [[RETURN], 0, 0])
  t.strictSame(judged({ second, lines: [fault({ lostDisk: ['s1'] })] }), [[], 0, 0])
})

t.test('items that a script has put away must come back', async (t) => {
  const take = (more: Partial<Move>) => judged({ lines: [move({ type: 'take', isDue: true, ...more })] })[0]
  t.strictSame(take({}), [])
  t.strictSame(take({ moved: 4 }), [VAULTS])
  t.strictSame(take({ moved: 0, outcome: 'failed' }), [VAULTS])
  t.strictSame(take({ moved: 0, isDue: false }), [], 'an ordinary take may be short')
})

t.test('a full vault may be slow to open, but must not be called empty', async (t) => {
  const open = (toldEmpty: boolean) =>
    judged({ lines: [move({ type: 'take', isFull: true, moved: 0, toldEmpty })] })[0]
  t.strictSame(open(false), [])
  t.strictSame(open(true), ['no full vault is called empty'])
})

t.test(
  'after servers have left, each remaining one must get a lock, and only those need a final read',
  async (t) => {
    const lock = (server: string, start: number, outcome: 'ok' | 'failed') =>
      ({ ...ATTEMPT, type: 'lock', lock: 'market', server, start, outcome }) as const
    const withDeparted = (...lines: HistoryLine[]) => {
      const history = historyWith([fault({}), ...lines], 0, 0)
      return { ...history, run: { ...history.run, servers: ['s0', 's1', 's2'], departed: ['s0'] } }
    }
    const verdict = (...lines: HistoryLine[]) => locksOutlastDepartures(withDeparted(...lines)).verdict
    const early = lock('s2', 100, 'ok')
    t.equal(verdict(early), 'unknown')
    t.equal(verdict(early, lock('s1', 9_500, 'ok'), lock('s2', 9_500, 'failed')), 'fail')
    t.equal(verdict(lock('s2', 9_500, 'failed'), lock('s2', 9_600, 'ok')), 'pass')
    const history = withDeparted()
    t.equal(convergence(history).verdict, 'pass')
    t.equal(convergence({ ...history, reads: history.reads.slice(1) }).verdict, 'fail')
  },
)

t.test('a new server is owed the events of a departed one only if they were members together', async (t) => {
  const verdict = (at: number) => {
    const published = { ...ATTEMPT, type: 'publish', server: 's0' } as const
    const history = historyWith(
      [fault({ servers: ['s0'] }), published, { type: 'start', server: 's1', at }],
      0,
    )
    return events({ ...history, run: { ...history.run, servers: ['s0', 's1'], departed: ['s0'] } }).verdict
  }
  t.equal(verdict(8_000), 'fail')
  t.equal(verdict(9_500), 'pass')
})

t.test(
  'a stopped member is owed the events of a lost server unless that was retired meanwhile',
  async (t) => {
    const verdict = (backAt: number, standing = ['s1']) => {
      const history = historyWith(
        [
          { ...ATTEMPT, type: 'publish', server: 's0', start: 1, end: 2 },
          {
            type: 'deposit',
            ...ATTEMPT,
            server: 's0',
            storage: 'vault',
            item: 'gem',
            amount: 1,
            start: 3,
            end: 4,
            majority: true,
          },
          fault({ servers: ['s1'], down: ['s1'], start: 10, end: backAt }),
          fault({ servers: ['s0'], down: ['s0'], lostDisk: ['s0'], start: 20, end: 30 }),
        ],
        0,
      )
      const run = { ...history.run, servers: ['s0', 's1'], departed: ['s0'], disposable: ['s0'], standing }
      return events({ ...history, run }).verdict
    }
    t.equal(verdict(25), 'fail')
    t.equal(verdict(35), 'pass')
    t.equal(verdict(35, []), 'fail', 'only a standing report excuses it')
  },
)

t.test('a run in which no player has moved anything shows too little', async (t) => {
  const doubts = (day: Day) =>
    judge(historyOfDay(day))
      .checks.at(-1)!
      .findings.map(({ text }) => text)
  t.equal(doubts({}).includes('no player has moved an item'), true)
  t.equal(doubts({ lines: [move({})] }).includes('no player has moved an item'), false)
})

t.test('a switch is a take-over if the former server has yet to reconcile the save', async (t) => {
  const counts = (second: Partial<Login>) => {
    const { logins, logins_refused, switches, take_overs } = playerFiguresOf(historyOfDay({ second }))
    return [logins, logins_refused, switches, take_overs]
  }
  t.strictSame(counts({}), [4, 0, 2, 0])
  t.strictSame(counts({ awaited: ['s1'] }), [4, 0, 2, 1])
  t.strictSame(counts({ awaited: ['s3'] }), [4, 0, 2, 0], 'that mark is from an earlier take-over')
  t.strictSame(counts({ server: 's1' }), [4, 0, 1, 0])
  t.strictSame(counts({ outcome: 'failed' }), [3, 1, 1, 0])
})

t.test('with keepers, a withdrawal need not be backed once its rights have been idle', async (t) => {
  const verdict = (keepers: string[] | undefined, more: Partial<Withdrawal>) => {
    const withdrawal = {
      id: 'w',
      within: 'd',
      backed: false,
      settled: 'confirmed',
      end: 2_001,
      ...more,
    } as const
    const history = historyWith([change(2, { id: 'd', start: 1 }), change(-1, withdrawal)], 1)
    return withinRights({ ...history, run: { ...history.run, ...(keepers && { keepers }) } }).verdict
  }
  t.equal(verdict(['s2'], {}), 'pass')
  t.equal(verdict(['s2'], { end: 2_000 }), 'fail')
  t.equal(verdict(['s2'], { settled: 'compensated' }), 'fail')
  t.equal(verdict(undefined, {}), 'fail')
})
