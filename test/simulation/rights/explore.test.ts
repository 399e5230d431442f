import t from 'tap'
import { override } from '../../../simulation/override.js'
import { EXCUSES } from '../../../simulation/rights/excuses.js'
import { explore, shrunk } from '../../../simulation/rights/explore.js'
import { historyText, parseHistory, VOTERS } from '../../../simulation/rights/history.js'
import type { Mesh } from '../../../simulation/rights/mesh.js'
import { play } from '../../../simulation/rights/play.js'
import { Retiring } from '../../../src/mesh/membership/core/retiring.js'
import { FormerWritesBarrier } from '../../../src/mesh/membership/former-writes-barrier.js'
import { MeshView } from '../../../src/mesh/membership/mesh-view.js'
import type { CounterValue } from '../../../src/state/model/cell.js'
import { FoldIndex } from '../../../src/state/partition/fold-index.js'
import { HISTORIES } from './histories.js'

const YEAR_MS = 365 * 86_400_000
/** All voters acknowledge the writes of a. */
const SPREAD = 'commit a; send a b; send a c; commit b; commit c; tell b a; tell c a'

const replay = (steps: string, excuses = EXCUSES) => play(() => parseHistory(steps), { excuses })

t.test('the histories that once failed need only their known excuses', async (t) => {
  for (const [name, { needs, steps }] of Object.entries(HISTORIES)) {
    const { excused, failure } = await replay(steps)
    t.strictSame([failure?.message, [...excused].sort()], [undefined, needs], name)
  }
})

t.test('a server reports two folds of one replica only where a claimant has a rival heir', async (t) => {
  const { mesh } = await replay(HISTORIES['a loan that both a claimant and an heir have folded']!.steps)
  t.strictSame([...mesh.doubleFolds], ['a@3'])
  for (const [name, { steps }] of Object.entries(HISTORIES)) {
    const { circumstances, doubleFolds } = (await replay(steps)).mesh
    if (doubleFolds.size > 0) t.ok(circumstances.hasRivalHeir, name)
  }
})

t.test('a fixed seed finds nothing without an excuse', async (t) => {
  const { findings } = await explore({ seed: 1, histories: 150 })
  t.same(
    findings.map(({ failure, history }) => `${failure?.message}: ${historyText(history)}`),
    [],
  )
})

t.test('provisional withdrawals, standing reports and restores take effect', async (t) => {
  const settled = await replay('deposit a 2; calm; overdraw b 2; overdraw c 2')
  t.strictSame([settled.failure, settled.mesh.books.stock], [undefined, 0])
  const steps =
    'deposit a 2; start e; calm; calm; backup a; withdraw a 1; calm; stop e; restore a; calm; calm'
  const { circumstances, mesh } = await play(() => parseHistory(steps), { heals: false })
  t.same([circumstances, mesh.running.get('a')!.spendable], [['restore', 'standing-report'], 1])
})

t.test('no member can tell whether an unknown server holds writes of a lost disk', async (t) => {
  const ending = 'wipe a; start a; link a b; link a c; round; round; round'
  const after = async (steps: string) => {
    const history = parseHistory(`deposit a 2; round; ${steps}`)
    const { excused, mesh } = await play(() => history, { excuses: EXCUSES, heals: false })
    return { excused: [...excused], journals: VOTERS.map((name) => mesh.running.get(name)!.journal.records) }
  }
  const unspent = await after(ending)
  const spent = await after(`start d; link d a; withdraw a 2; commit a; send a d; ${ending}`)
  t.strictSame([unspent.excused, spent.excused], [[], ['unknown-holder']])
  t.strictSame(spent.journals, unspent.journals)
})

t.test('a hole excuses the items that it has overlooked, and not one more', async (t) => {
  const hole = 'start d; link d a; withdraw a 1; commit a; send a d; wipe a; start a; link a b; link a c'
  const afterMinting = (amount: number) =>
    play(
      function* ({ books }) {
        yield* parseHistory(`deposit a 2; round; ${hole}; round; round; round`)
        books.stock -= amount
        yield* parseHistory('deposit b 1')
      },
      { excuses: EXCUSES },
    )
  t.equal((await afterMinting(0)).failure, undefined)
  t.equal((await afterMinting(1)).failure?.check, 'doubled')
})

t.test('two rival folds excuse no loan that was lost with its disk', async (t) => {
  const steps = HISTORIES['a loan that both a claimant and an heir have folded']!.steps.replace(
    'deposit a 2',
    'deposit a 12',
  ).replace('wipe a', 'grant a c 10; commit a; wipe a')
  const withOneMinted = await play(
    function* ({ books }) {
      yield* parseHistory(steps)
      books.stock -= 1
      yield* parseHistory('deposit b 1')
    },
    { excuses: EXCUSES },
  )
  t.equal((await replay(steps)).failure, undefined)
  t.equal(withOneMinted.failure?.check, 'doubled')
})

/**
 * The last write of a@1 is a move that reaches c late, and c inherits a@1 and then its claimant a@2. The cell of a@2 has such a move too:
 * either it has folded that write, or it has missed it and made the same move itself.
 */
function inheritingBoth(move: string, claimant: 'folds' | 'repeats'): string {
  const [load, ownMove] = claimant === 'folds' ? ['send c a a@1;', ''] : ['', `${move};`]
  return `deposit b 4; grant b a 4; commit b; send b a; start d; link d a; ${move}; commit a; send a d; wipe a;
    propose b a@1; start a; link a b; link a c; commit a; send a b; commit b; send a c; commit c; send b a;
    send c a; tell b a; tell c a; link d c; send d c a@1; commit c; cut d c; ${load} wait a; tick a; age a;
    tick a; commit a; commit a; ${ownMove} tick a; commit a; apply b; apply c; report c; link d a;
    send a d a@2; wipe a; start a; link a b; link a c; report b; apply a; report a; commit a; send a b a@3;
    send a c a@3; apply b; report b; apply c; tick c; wipe a; propose c a@3; start a; link a b`
}

t.test('no heir can tell whether a claimant has folded a move or has made one like it', async (t) => {
  for (const [move, kind] of [
    ['grant a b 1', 'grant'],
    ['withdraw a 1', 'withdraw'],
    ['deposit a 1', 'deposit'],
  ] as const) {
    const after = async (claimant: 'folds' | 'repeats') => {
      const { failure, mesh } = await replay(inheritingBoth(move, claimant))
      const { books, log, running } = mesh
      const { journal, quantity } = running.get('c')!
      t.equal(failure, undefined)
      // The moves beside each delta are the explorer's own notes.
      const records = journal.records.map((record) => ('delta' in record ? record.delta : record))
      const ofName = books.madeBy((by) => by.startsWith('a@'))
      return { known: [records, log.entries], made: books.sum(kind, ofName), error: quantity - books.stock }
    }
    const [once, twice] = [await after('folds'), await after('repeats')]
    t.strictSame(once.known, twice.known, move)
    t.strictSame([once.made, twice.made], [1, 2])
    t.equal(twice.error, 0, 'an heir that counted the move once would be wrong here')
  }
})

/** Returns the failure after a server has written grants that it never made. */
async function afterMinting(steps: string, name: string, { amount = 1, heals = true, to = 'b@1' } = {}) {
  const history = function* ({ running }: Mesh) {
    yield* parseHistory(`${steps}; deposit ${name} ${amount + 1}`)
    const { entry, partition } = running.get(name)!
    partition.own.grant(entry!, to, amount)
    yield* parseHistory(`commit ${name}`)
  }
  return (await play(history, { excuses: EXCUSES, heals })).failure?.message
}

/** Server b retires a replica of a, whose replacement reaches only a new server and claims it too. */
function claimedAndInherited(replica: string): string {
  const rounds = (count: number) => '; round'.repeat(count)
  return `start d; link d a; send a d ${replica}; commit d; wipe a; retire b ${replica}${rounds(8)};
    start a; link a d; send d a${rounds(2)}; age a${rounds(4)}; age a${rounds(3)}`
}

t.test("the fold of a claimant's own predecessor is no rival of the claimant's", async (t) => {
  const calm = '; calm'.repeat(3)
  const steps = `deposit a 5; grant a c 5; round; wipe a; start a${calm}; age a${calm}; age a${calm}; ${claimedAndInherited('a@2')}`
  t.equal(
    await afterMinting(steps, 'a', { heals: false, to: 'c@1' }),
    'a@3 has written grants of 6, and made 5',
  )
})

t.test('rival folds excuse no loan to the server that inherits them', async (t) => {
  const steps = `deposit a 5; grant a b 5; round; ${claimedAndInherited('a@1')}${'; calm'.repeat(3)}; wipe a;
    retire b a@2${'; calm'.repeat(10)}`
  t.equal(
    await afterMinting(steps, 'b', { amount: 6, heals: false, to: 'c@1' }),
    'b@1 has written grants of 6, and made 5',
  )
})

t.test('a server that inherits two rival folds may repeat the loans of both, and no other', async (t) => {
  const steps = inheritingBoth('grant a b 1', 'folds')
  const inherited = `${steps}${'; calm'.repeat(12)}`
  t.equal(await afterMinting(inherited, 'c'), 'c@1 has written grants of 3, and made 1')
  t.equal(await afterMinting(inherited, 'd'), 'd@1 has written grants of 1, and made 0')
  t.equal(
    await afterMinting(`${steps}; deposit c 1; commit c; tick c; commit c`, 'c', { heals: false }),
    'c@1 has written grants of 2, and made 1',
    'the heir has only its own fold so far',
  )
  const { failure, mesh } = await replay(`${inherited}; wipe c; start c`)
  t.strictSame([failure, mesh.running.get('c')!.rights], [undefined, 3], 'its successor has both folds too')
})

t.test('rival folds do not excuse an heir whose fold adds to a loan', async (t) => {
  t.teardown(
    override(
      FoldIndex.prototype,
      'valueToWrite',
      (original) =>
        function (entry, number, value) {
          const whole: CounterValue = original.call(this, entry, number, value)
          const isSecondFold =
            this.self!.folds.length > 1 && [...this.rowsToReclaim(entry, number)].length > 0
          if (!isSecondFold) return whole
          return { ...whole, granted: whole.granted.map(([to, amount]) => [to, Number(amount) + 1] as const) }
        },
    ),
  )
  const failureIf = async (claimant: 'folds' | 'repeats') =>
    (await replay(inheritingBoth('grant a b 1', claimant))).failure?.message
  t.equal(await failureIf('folds'), 'c@1 has written grants of 3, and made 1')
  t.equal(await failureIf('repeats'), 'c@1 has written grants of 3, and made 2', 'no loan is in both folds')
})

t.test('a holder under a reused name is unknown only if the reclaim was proposed without it', async (t) => {
  const { steps } = HISTORIES['an unknown holder that bears the name of a retired server']!
  const ifMetBefore = async (step: string) => {
    const { excused, failure } = await replay(
      steps.replace(step, `link d b; wait d; commit d; send d b d@2; ${step}`),
    )
    return [failure?.message, [...excused]]
  }
  t.strictSame(await ifMetBefore('tick b'), [undefined, ['unknown-holder']])
  t.strictSame(await ifMetBefore('report b; apply b; tick b'), [undefined, []])
  t.teardown(
    override(
      MeshView.prototype,
      'hasDeparted',
      (original) =>
        function (name) {
          return original.call(this, name) || (name === 'd' && this.lastReplicaOf(name) === 'd@2')
        },
    ),
  )
  t.strictSame(
    await ifMetBefore('report b; apply b; tick b'),
    ['2 can be spent, and 1 exist', []],
    'a view that ignores the holder is no excuse',
  )
})

t.test('the holes of newcomers excuse nothing if word of a member arrives in time', async (t) => {
  const holesOf = async (name: string, step: string, instead: string) => {
    const { circumstances, failure } = await replay(HISTORIES[name]!.steps.replace(step, instead))
    return [failure?.message, circumstances.filter((circumstance) => circumstance in EXCUSES)]
  }
  for (const [name, step, instead] of [
    [
      'a replacement that has loaded from an empty newcomer, and restarts alone',
      'link a d',
      'link a c; link a d',
    ],
    [
      'a retired server of which only an unknown holder has writes',
      'wipe d',
      'tell c e; commit e; send e c e@1; wipe d',
    ],
    ['a holder that only a retired peer has known', 'backup b', 'send a c d@1; backup b'],
  ] as const)
    t.strictSame(await holesOf(name, step, instead), [undefined, []], name)
})

t.test('an admission that a crash has lost is no excuse for a claim', async (t) => {
  t.teardown(override(FormerWritesBarrier.prototype, 'refreshStranded', () => () => false))
  const { failure } = await replay(`deposit a 2; round; grant a c 1; commit a; send a c; wipe a; start a;
    start d; link a d; link a b; send b a a@1; kill a; tick a`)
  t.equal(failure?.check, 'doubled')
})

t.test('reports that omit a known holder are no excuse for a reclaim without its writes', async (t) => {
  for (const method of ['missing', 'toName'] as const)
    t.teardown(
      override(
        Retiring.prototype,
        method,
        (original) =>
          function (server, mesh) {
            return original.call(this, server, mesh).filter((member: string) => VOTERS.includes(member))
          },
      ),
    )
  const { steps } = HISTORIES['a retired server of which only an unknown holder has writes']!
  const { failure } = await replay(steps.replace('wipe d', 'tell c e; commit e; send e c e@1; wipe d'))
  t.equal(failure?.check, 'wrong-total')
})

t.test('a restore that leaves the copies equal excuses no endless retirement', async (t) => {
  t.teardown(override(Retiring.prototype, 'mayEnd', () => () => false))
  const { circumstances, failure } =
    await replay(`deposit a 2; calm; backup b; deposit b 1; commit b; send b c;
    rewind b; link b a; wait b; calm; calm; calm; wipe a; retire c a@1`)
  t.strictSame([circumstances.includes('unnoticed-restore'), failure?.check], [true, 'stuck'])
})

t.test('a fold counts as lost only if no disk has it, and a redirected grant has outlived it', async (t) => {
  const { steps } = HISTORIES['a redirected loan, whose receiver is restored to before its fold']!
  const isLost = async (history: string) => (await replay(history)).circumstances.includes('lost-fold')
  t.ok(await isLost(steps))
  t.notOk(await isLost(steps.replace('restore b', 'crash b')))
  t.notOk(await isLost(steps.replace('send b c b@1;', '')))
  t.notOk(await isLost(steps.replace('rewind a', 'wipe a')), 'a claim must cope with that')
})

t.test('the debt of a half-folded replica counts once against further withdrawals', async (t) => {
  const { failure, mesh } =
    await replay(`deposit b 2; calm; overdraw a 2; ${SPREAD}; wipe a; start a; link a b;
    link a c; send b a; send c a; wait a; deposit a 2; ${SPREAD}; tick a; ${SPREAD}; age a; tick a; ${SPREAD};
    wipe a; start a; calm; calm; calm; overdraw c 2`)
  t.strictSame([failure, mesh.running.get('c')!.quantity], [undefined, 0])
})

t.test('a replica that has only confirmed a withdrawal of its predecessor becomes the heir', async (t) => {
  const heirAfter = async (steps: string, renews = false) => {
    const history = function* ({ running }: Mesh) {
      yield* parseHistory(`deposit b 2; calm; overdraw a 2; ${SPREAD}; grant b a 2; commit b; send b c; wipe a;
        propose b a@1; start a; link a b; link a c; send b a; send c a; wait a; ${SPREAD}`)
      if (renews) {
        const { partition, settlement } = running.get('a')!
        const { entry, object } = settlement.index.renewals(YEAR_MS)[0]!
        partition.own.setObject(entry, object!)
      }
      yield* parseHistory(
        `${steps}; apply b; report b; apply c; report c; apply a; report a; apply a; report a; apply a`,
      )
    }
    const { mesh } = await play(history, { heals: false })
    return mesh.running.get('a')!.records.get('a')!.portions[0]?.successor
  }
  t.equal(await heirAfter('commit a'), 'b')
  t.equal(await heirAfter(SPREAD, true), 'b', 'a renewal of its cell settles nothing')
  t.equal(await heirAfter('settle a'), 'a')
  t.equal(await heirAfter(`settle a; ${SPREAD}`), 'a')
})

t.test('a retirement does not wait for a later replica that every member has forgotten', async (t) => {
  const history = parseHistory(`deposit a 2; calm; wipe a; retire b a@1; start a; link a b; wait a; commit a;
    send a b a@2; apply b; report b; apply b; wipe a; crash b; calm; calm; calm; calm; calm; calm`)
  const { records, spendable } = (await play(() => history, { heals: false })).mesh.running.get('b')!
  t.strictSame([records.get('a')?.phase, spendable], ['over', 2])
})

t.test('a spent loan is spent again if the disks of both parties were its only copies', async (t) => {
  const { failure, mesh } = await replay(`deposit b 2; calm; backup b; grant b a 2; commit b; send b a;
    withdraw a 2; commit a; send a c a@1; commit c; restore b; wipe a; start a; link b c; link a b;
    link a c; round; round; round; withdraw b 2`)
  t.strictSame([failure, mesh.running.get('c')!.quantity], [undefined, -2])
})

t.test('a grant that no step has made is noticed, also beside a debt and a retirement', async (t) => {
  const { failure } = await play(function* ({ running }) {
    yield* parseHistory('start d; calm; calm; wipe d; retire a d@1; calm; calm; calm')
    yield* parseHistory('deposit c 2; calm; overdraw a 1; commit a; send a b')
    const { entry, partition } = running.get('c')!
    partition.own.grant(entry!, 'b@1', 1)
    yield* parseHistory('commit c')
  })
  t.equal(failure?.check, 'minted')
})

t.test('a withdrawal that waits behind a doubled item is settled once deposits cover both', async (t) => {
  const steps = `deposit b 2; grant b a 2; commit b; send b a; start d; link d a; withdraw a 1; commit a;
    send a d; wipe a; start a; link a b; link a c; send b a b@1; send b a a@1; send b a c@1;
    wait a; commit a; send a b a@2; send a c a@2; commit b; tell b a; commit c; tell c a;
    tick a; close a; withdraw a 2; commit a; send a b a@2; overdraw b 1`
  const after = async (ending: string) => {
    const { failure, mesh } = await replay(`${steps}; ${ending}`)
    const { entry, settlement } = mesh.running.get('b')!
    return [failure, mesh.books.stock, settlement.index.hasUndecided(entry!)]
  }
  t.strictSame(await after('calm'), [undefined, -1, true])
  t.strictSame(await after('calm; deposit c 2'), [undefined, 0, false])
})

t.test('a finding is shrunk to a text that replays it', async (t) => {
  const found = await replay(
    HISTORIES['a claim that is given back while a retirement is on its way']!.steps,
    {},
  )
  const { history } = await shrunk(found, {})
  t.ok(history.length < found.history.length)
  t.equal((await replay(historyText(history), {})).failure?.check, 'doubled')
  t.throws(() => parseHistory('deposit z 2'), SyntaxError)
})
