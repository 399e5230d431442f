import type { MeshAudit, ServerAudit } from '../../src/audit/mesh-audit.js'
import { type Run, textOf } from './run.js'

/**
 * Time for one audit. An incomplete audit is repeated, as an operator would do: a dead link may not be detected or
 * replaced yet.
 */
const TRY_MS = 15_000
const MAX_TRIES = 4

/** Lets a server of the healed mesh audit all of it, over the links: it must be balanced (A1). */
export async function audited(
  run: Run,
  pass: (ms: number, done: () => boolean) => Promise<void>,
): Promise<void> {
  const auditor = run.cluster.kernel.random.fork('audit').pick(run.members)
  const found: MeshAudit[] = []
  const last = () => found.at(-1)
  for (let tries = 0; tries < MAX_TRIES && !run.over && last()?.outcome !== 'balanced'; tries++) {
    run.cluster.within(auditor, (node) => {
      node.audit.mesh({ timeoutMs: TRY_MS }).then(
        (audit) => found.push(audit),
        (error: unknown) => run.fail('A1', `${auditor.name} cannot audit: ${textOf(error)}`, auditor.number),
      )
    })
    await pass(2 * TRY_MS, () => found.length > tries)
    if (found.length === tries) run.fail('A1', `the audit by ${auditor.name} does not end`, auditor.number)
    else if (last()!.outcome === 'mismatch' && !isOnlyIncomplete(last()!)) break
  }
  const audit = last()
  if (audit) run.checked('A1')
  const fault = audit && faultIn(run, audit)
  if (fault) run.fail('A1', `the audit by ${auditor.name} ends ${audit.outcome}: ${fault}`, auditor.number)
}

/** A duplicate makes a mismatch of an audit that has found nothing else, and that a later try may complete. */
function isOnlyIncomplete({ duplicates, otherGroups, servers }: MeshAudit): boolean {
  const areSound = servers.every((server) =>
    isSoundButOverdrawn(server.state === 'undecided' ? { ...server, state: 'equal' } : server),
  )
  const isUndecided = servers.some(({ state }) => state === 'undecided')
  return duplicates.length > 0 && otherGroups.length === 0 && areSound && isUndecided
}

function faultIn(run: Run, { duplicates, outcome, servers }: MeshAudit): string | undefined {
  if (outcome === 'balanced') return undefined
  // A server that lost its disk may have been the only one that knew of a deposit or a grant on which others rely.
  const hasForgotten = run.cluster.servers.some(({ number }) => run.ledger.hasForgotten(number))
  const isForgiven = hasForgotten && servers.every(isSoundButOverdrawn)
  if (isForgiven) return undefined
  const isSound = (server: ServerAudit) => isSoundButOverdrawn(server) && server.books?.overdrawnCount === 0
  if (duplicates.length === 0 || !servers.every(isSound)) return servers.map(describe).join('; ')
  const unexplained = duplicates.find(({ operationId }) => (run.repeated.get(operationId)?.effects ?? 0) < 2)
  return unexplained && `it reports a duplicate that nobody made: ${JSON.stringify(unexplained)}`
}

function isSoundButOverdrawn({ state, books }: ServerAudit): boolean {
  const isSound = books && books.wrongCount === 0 && books.altered.length === 0
  return isSound === true && (state === 'self' || state === 'equal')
}

function describe({ serverId, state, differences, undecided, books }: ServerAudit): string {
  const sums = books && {
    wrong: books.wrong.map(({ storage, item, quantity }) => `${storage} ${item} ${quantity}`),
    overdrawn: books.overdrawn.map(({ storage, item, quantity }) => `${storage} ${item} ${quantity}`),
    altered: books.altered,
  }
  return `${serverId} ${state} ${JSON.stringify({ differences, undecided, sums })}`
}
