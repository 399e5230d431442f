import { HEARTBEAT_WINDOW } from '../../src/mesh/gossip/core/failure-detector.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { CellKind, type ObjectValue } from '../../src/state/model/cell.js'
import { census } from '../run/census.js'
import { guestsOf, takesNewNames } from '../run/guests.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** Whether a server folds its former replicas (docs/internals/garbage-collection.md). If so, unfolded former replicas do not excuse growth. */
const FOLDS_FORMER_REPLICAS = true

/** A mesh counts as young until its guests have had this many lives. */
const YOUNG_LIVES = 20
/** Entries that a node may have by chance when the checker looks at it. */
const SLACK = 40
/** Rows that wait to be used again: a fold may just have freed the cells of several replicas. */
const FREE_ROWS = 120

/** Most entries that a server may keep for each replica that is neither folded nor retired. */
const FOR_A_REPLICA: Readonly<Record<string, number>> = {
  'Replicas.present': 1,
  'Replicas.byReplica': 1,
  'Replicas.places': 1,
  'ReplicaLog.segments': 1,
  // Its number and its pages among the packed cells, and its name as a receiver of grants.
  'DormantCells.writers': 1,
  'DormantCells.writersByIndex': 1,
  'Pack.index.writers': 1,
  'Pack.index.writers[].lastNumbers': 6,
  'Pack.index.writers[].starts': 7,
  'Dictionary.texts': 1,
  'Dictionary.numbers': 1,
  // The number and the row of up to four writes.
  'ReplicaLog.few': 8,
  'Peer.vectors[]': 1,
  'RecentDeltas.deltas': 1,
  'RecentDeltas.deltas[]': 8,
  'SignedSums.watched': 1,
  'SignedSums.watched[].carriers': 2,
  // Cells with compensations or grants, of three items in two storages.
  'CounterCells.extras': 6,
  // A grant, with receiver and amount, for each of three items in two storages.
  'CounterCells.extras[].granted': 6,
  'CounterCells.extras[].granted[]': 12,
  // Some of those cells are pages, each with at least two of these grants.
  'PageRows.pages': 3,
  // One row of each server that stays.
  'Acknowledgements.byServer[]': 2,
  // Its member cell, a clock cell, and the fields of both.
  'CellTable.objects': 2,
  'CellTable.objects[]': 19,
  // The entries of those two cells, and as many holes.
  'EntryIndex.members': 4,
  // The origin and a description of its operation ids, until these expire.
  'SharedTexts.byText': 2,
  'SharedTexts.byNumber': 2,
  'SharedTexts.freeNumbers': 2,
}
/** Most entries for each server name until it is retired. A name known only from other servers counts for one day. */
const FOR_A_NAME: Readonly<Record<string, number>> = {
  'MemberDirectory.records': 1,
  'Membership.records': 1,
  'ArrivalHistory.gaps': 2,
}
/** The index of the ledger's newest file grows with its lines, up to `MAX_SEEN_NAMES`, and no run fills a file. */
const NAMES_IN_LEDGER = 'SegmentDigest.seen[]'

/** A report of a duplicate operation lists its attempts, and must outlast their servers until an operator resolves it. */
function duplicateReports(node: MeshNode): ObjectValue[] {
  return [...coreOf(node).partitions()].flatMap(({ table }) =>
    [...table.awakeNamespaces()]
      .filter(({ kind }) => kind === CellKind.duplicate)
      .flatMap(({ entries }) => [...entries.values()].flatMap((entry) => table.cellsOf(entry)))
      .map((cell) => table.objectValue(cell)),
  )
}

/** The state of a server does not grow with the servers and incarnations that are gone (M1). */
export function noGrowth(run: Run): Checker {
  const young = new Map<string, number>()
  let youngLives = 0
  const lives = () => guestsOf(run).reduce((sum, { generation }) => sum + generation, 0)
  const names = () =>
    guestsOf(run)
      .filter(({ number }) => takesNewNames(run.options, number))
      .at(-1)?.generation ?? 0

  const mostOf = (place: string): number => {
    const replicas = FOLDS_FORMER_REPLICAS ? names() : lives()
    const ofThePast = replicas * (FOR_A_REPLICA[place] ?? 0) + names() * (FOR_A_NAME[place] ?? 0)
    // A young mesh may not have filled the failure detector's window for each server that stays.
    const fullWindows = place === 'ArrivalHistory.gaps' ? HEARTBEAT_WINDOW * (run.members.length - 1) : 0
    return (
      Math.max(young.get(place) ?? 0, fullWindows) +
      ofThePast +
      (place === 'FreeRows.chunks[]' ? FREE_ROWS : SLACK)
    )
  }

  return {
    invariants: ['M1'],
    observe() {
      if (run.options.workload !== 'long-lives' || youngLives > 0 || lives() < YOUNG_LIVES) return
      youngLives = lives()
      for (const { node } of run.members) {
        for (const [place, size] of node ? census(coreOf(node)) : [])
          young.set(place, Math.max(size, young.get(place) ?? 0))
      }
    },
    atEnd() {
      if (youngLives === 0) return
      for (const { name, node, number } of run.members) {
        const ofReports = census(
          { objects: new Map((node ? duplicateReports(node) : []).entries()) },
          'CellTable',
        )
        for (const [place, size] of node ? census(coreOf(node)) : []) {
          if (place.startsWith(NAMES_IN_LEDGER) || size <= mostOf(place) + (ofReports.get(place) ?? 0))
            continue
          const before = `${young.get(place) ?? 0} after ${youngLives}`
          run.fail('M1', `${name} keeps ${size} in ${place} after ${lives()} lives, and ${before}`, number)
        }
      }
    },
  }
}
