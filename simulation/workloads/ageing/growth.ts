import { coreOf } from '../../../src/node/internals.js'
import { census, mentions } from '../../run/census.js'
import type { Run } from '../../run/run.js'

const MATCH_NAME = /match-\d+/
/** A collection may still name a few of the servers that are gone, such as those of the latest folds. */
const MOST_NAMES = 7
/** A collection may be larger than in a young mesh by what a busy moment adds. */
const SLACK = 100
/** The parts of a table are as large as its items need, and M2 judges those that are gone. They must name no retired server either. */
const OF_ITEMS = /^(CounterCells|CellTable|EntryIndex|SharedTexts|ReplicaLog)\./

/** The collections that may be larger, or name every server that is gone. Each covers the places below it. */
const EXEMPT: Readonly<Record<string, string>> = {
  'GoneServers.retired': 'retired names must stay',
  'RetirementRecords.': 'retired names must stay',
  'Membership.records': 'a silent server is forgotten after a day',
  'ArrivalHistory.gaps': 'a window of fixed size for each of those records',
  'RaftDisk.entries': 'the next snapshot cuts the log',
  'Dictionary.': 'the next pack of the whole stack drops unused texts',
  'CellTable.objects': 'outcomes of withdrawals and marks of starts expire, but not within a run',
  'FreeRows.chunks': 'rows that wait to be used again, after a peak',
  'SegmentDigest.': 'the ledger removes its oldest files, but not within a run',
  'CopyStore.byFile': "a keeper's copies outlive their servers, and go with its oldest files",
  'CopyStore.joined': 'the same spans, joined',
  'CopyStore.latest': 'one of those spans for each server',
  'HashSlots.shards': 'a fixed number for each partition',
}

/** Checks that what the servers keep does not grow with the age of their mesh (M1). */
export class Growth {
  private readonly young = new Map<string, number>()

  constructor(private readonly run: Run) {}

  measureYoung(): void {
    for (const { node } of this.run.members)
      for (const [place, size] of node ? census(coreOf(node)) : [])
        this.young.set(place, Math.max(size, this.young.get(place) ?? 0))
  }

  /** Only meaningful once all matches are over, and their retirements too. */
  whatHasGrown(): string | undefined {
    const isJudged = (place: string) => !Object.keys(EXEMPT).some((exempt) => place.startsWith(exempt))
    for (const { name, node } of this.run.members) {
      if (!node) continue
      for (const [place, names] of mentions(coreOf(node), MATCH_NAME))
        if (isJudged(place) && names.size > MOST_NAMES)
          return `${name} keeps ${names.size} retired servers in ${place}`
      for (const [place, size] of census(coreOf(node))) {
        const young = this.young.get(place) ?? 0
        if (isJudged(place) && !OF_ITEMS.test(place) && size > young + SLACK)
          return `${name} keeps ${size} in ${place}, and ${young} when young`
      }
    }
    return undefined
  }
}
