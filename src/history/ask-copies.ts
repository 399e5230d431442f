import type { Limit } from '../base/util/deadline.js'
import type { LedgerGroup } from '../durable/ledger/entry.js'
import { askLedger } from './ask-ledger.js'
import {
  type CopyPart,
  isInShare,
  isSuppliedElsewhere,
  rangesOf,
  sumQuestionsFor,
} from './core/copy-parts.js'
import type { LedgerSearch } from './core/search.js'
import type { HistoryParts } from './history-parts.js'
import type { ServerLedger } from './mesh-ledger.js'

/**
 * Searches the parts that one keeper supplies. A keeper answers for whole ranges of positions, so the worlds that are left to
 * other keepers are taken out here.
 * @throws DiskError from this server's copies
 */
export async function askCopies(
  core: HistoryParts,
  keeper: string,
  parts: readonly CopyPart[],
  search: LedgerSearch,
  limit: Limit,
): Promise<ServerLedger[]> {
  const ask = async (
    asked: readonly CopyPart[],
    groupBy?: readonly LedgerGroup[],
  ): Promise<ServerLedger> => ({
    ...(await askLedger(core, keeper, { ...search, groupBy, ranges: rangesOf(asked) }, limit)),
    isOfCopies: true,
  })
  const { groupBy } = search
  if (!groupBy) return [{ ...(await ask(parts)), isRepeat: (entry) => isSuppliedElsewhere(parts, entry) }]
  // A sum has no position, so each share needs a question of its own. A keeper answers one of them at a time.
  const answers: ServerLedger[] = []
  for (const { parts: asked, share } of sumQuestionsFor(parts)) {
    const answer = await ask(asked, share ? [...new Set([...groupBy, 'storage' as const])] : groupBy)
    answers.push(withSumsOf(share, answer))
    if (!answer.details) break
  }
  return answers
}

function withSumsOf(share: CopyPart['share'], answer: ServerLedger): ServerLedger {
  const { details } = answer
  if (!details || !share) return answer
  const sums = details.sums.filter(({ world }) => isInShare(share, world))
  return { ...answer, details: { ...details, sums, gaps: isInShare(share, undefined) ? details.gaps : 0 } }
}
