import { amountOf } from '../../src/durable/checkpoints/scoped-operation.js'
import { Reversals } from '../../src/durable/ledger/core/reversals.js'
import { finderOf } from '../../src/durable/ledger/core/unsure.js'
import type { StoredEntry, StoredLine } from '../../src/durable/ledger/entry.js'
import { singleLines } from '../../src/durable/ledger/summed-lines.js'
import { effectOf } from '../../src/durable/ledger/sums.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { cutLedger } from '../../src/node/rollback/cut-ledger.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'

/** Each line that follows the latest mark of an open session tells of a single move, since no save has made those final (G7). */
export async function checkUnsavedLines(
  run: Run,
  { name, number }: Server<MeshNode>,
  node: MeshNode,
  scope: string,
): Promise<void> {
  const { checkpoints } = coreOf(node).durableState
  const entries = await newestFirstOf(node)
  const mark = checkpoints.newestMark(scope)
  if (mark?.kind !== 'managed' || !mark.isKept) return
  const moves = checkpoints.since(scope, mark).map((move) => `${amountOf(move)} items by the ${move.by}`)
  for (const entry of entries) {
    if (entry.type === 'gap' || entry.outcome !== 'durable' || entry.undoes) continue
    if (entry.marks?.[0] !== mark.text) continue
    const move = `${entry.amount} items by the ${entry.by}`
    run.checked('G7')
    if (moves.includes(move)) moves.splice(moves.indexOf(move), 1)
    else
      run.fail('G7', `the ledger of ${name} has a line of ${move}, which is no single unsaved move`, number)
  }
}

/**
 * Read as a rollback reads it, the ledger never says that a container has moved more than its last save contains, and without a
 * gap or a lost disk it says exactly that (G7). `moved` has those amounts by actor. Each container must have moved items in one direction only.
 */
export async function checkLinesOfSave(
  run: Run,
  { name, number }: Server<MeshNode>,
  node: MeshNode,
  moved: Readonly<Record<string, number>>,
  hasLostLines: boolean,
): Promise<void> {
  const core = coreOf(node)
  await cutLedger(core, {})
  const newestFirst = await newestFirstOf(node)
  const gaps = newestFirst.filter((entry) => entry.type === 'gap')
  // Only these can hide an undo without naming its move.
  if (core.durableState.ledger!.hasUnwritten || gaps.some(({ reason }) => reason === 'damage')) return

  const isUnsure = finderOf(gaps.flatMap(({ unsure = [] }) => unsure))
  // A tool that reads the files takes the sums whole, and every other reader gets their single moves.
  const readings = [newestFirst, newestFirst.flatMap((entry) => singleLines(entry).reverse())]
  for (const counted of readings.map((entries) => countedLines(entries).filter((line) => !isUnsure(line))))
    for (const [by, amount] of Object.entries(moved)) {
      const effects = counted.flatMap((line) => ((line.undoes ?? line).by === by && effectOf(line)) || [])
      const told = effects.reduce((sum, { deposited, withdrawn }) => sum + Number(deposited + withdrawn), 0)
      run.checked('G7')
      if (hasLostLines || gaps.length > 0 ? told > amount : told !== amount)
        run.fail(
          'G7',
          `the ledger of ${name} counts ${told} items for the ${by}, whose save has moved ${amount}`,
          number,
        )
    }
}

async function newestFirstOf(node: MeshNode): Promise<StoredEntry[]> {
  const entries: StoredEntry[] = []
  for await (const placed of coreOf(node).durableState.ledger!.backwards({}))
    entries.push(...placed.map(({ entry }) => entry).reverse())
  return entries
}

/** All operations, and the undos that have found theirs. */
function countedLines(newestFirst: readonly StoredEntry[]): StoredLine[] {
  const reversals = new Reversals()
  const operations = newestFirst.flatMap((entry) =>
    entry.type === 'gap' || reversals.holds(entry) ? [] : entry,
  )
  return [...operations, ...reversals.paired()]
}
