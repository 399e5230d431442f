import t from 'tap'
import { RenamedIds } from '../../../src/base/model/items/item-names.js'
import { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { CheckpointLog } from '../../../src/durable/checkpoints/checkpoint-log.js'
import type { MarkKind, RemoteStage } from '../../../src/durable/checkpoints/scope-marks.js'
import { amountOf } from '../../../src/durable/checkpoints/scoped-operation.js'

const scope = 'player:ann'
const PLACE = { partition: '', storage: 'guild', item: 'game:coin' }

function undoLog() {
  const log = new CheckpointLog()
  log.withholdUnsaved(new RenamedIds())
  let marks = 0
  function mark(kind: MarkKind = 'managed', stage?: RemoteStage) {
    const facts = { scope, madeMs: ++marks, text: `mark ${marks}` }
    for (const change of log.beginning(facts, kind, { stage })) log.apply(change)
    return facts
  }
  const move = (net: number) =>
    log.add({
      ...PLACE,
      number: log.nextNumber,
      id: `move ${log.nextNumber}`,
      madeAtMs: 0,
      scopes: [scope],
      by: undefined,
      operationId: undefined,
      isWithdrawal: false,
      changes: [{ ...PLACE, deposited: Math.max(net, 0), withdrawn: Math.max(-net, 0) }],
      undone: 0,
    })
  return { log, mark, move, insertion: () => Number(log.insertions!.of(PLACE)?.sum ?? 0) }
}

/** The most that undoing the last so many moves takes out of the storage. */
const needOf = (moves: readonly number[]) =>
  Math.max(0, ...moves.map((_, from) => moves.slice(from).reduce((sum, net) => sum + net)))

t.test(
  'an unsaved insertion is what an undo can need, and an undo never withholds more than it has',
  async (t) => {
    const random = new SeededRandom(1)
    for (let round = 0; round < 20; round++) {
      const { log, mark, move, insertion } = undoLog()
      const draw = () => Array.from({ length: 6 }, () => random.integer(1, 9) * random.pick([1, -1]))
      const [saved, unsaved] = [draw(), draw()]
      mark()
      saved.forEach(move)
      const stored = mark()
      unsaved.forEach(move)
      t.equal(insertion(), needOf([...saved, ...unsaved]))
      log.apply(log.committing(stored))
      t.equal(insertion(), needOf(unsaved))
      let rights = insertion()
      const steps = log
        .unsavedMoves(scope)
        .reverse()
        .map((operation) => {
          log.undo(operation, amountOf(operation))
          rights -= unsaved.pop()!
          return needOf(unsaved) <= insertion() && insertion() <= rights
        })
      t.same(steps, Array(6).fill(true))
      log.apply(log.finalising(stored))
      t.notOk(log.insertions!.concern('guild') || log.insertions!.has(scope))
    }
  },
)

t.test(
  'manual marks have no insertions, nor has a game in another process, even once its session has ended',
  async (t) => {
    const { log, mark, move, insertion } = undoLog()
    mark('manual')
    move(5)
    t.equal(insertion(), 0)
    const remote = mark('managed', 'open')
    move(5)
    t.equal(insertion(), 0)
    log.apply(log.returning(remote))
    t.equal(insertion(), 0)
    log.apply(log.finalising(remote))
    mark()
    move(2)
    t.equal(insertion(), 2)
  },
)
