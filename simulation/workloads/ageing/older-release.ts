import type { StrongTransaction } from '../../../src/consensus/group/strong-store.js'
import { HOLDING_PREFIX, RETIREMENT_PREFIX, RETIREMENTS_KEY } from '../../../src/consensus/kv/group-keys.js'
import { put } from '../../../src/consensus/registry/values.js'
import {
  encodeHolding,
  type Holding,
  type Portion,
  type Retirement,
} from '../../../src/mesh/membership/core/retirement.js'
import type { Retiring } from '../../../src/mesh/membership/core/retiring.js'
import type { RetirementRecords } from '../../../src/mesh/membership/retirement-records.js'
import type { RetirementSteps } from '../../../src/mesh/membership/retirement-steps.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'

interface RetirementParts {
  readonly known: Retiring
  readonly steps: RetirementSteps
  readonly options: { readonly records: RetirementRecords }
}

interface Decoding {
  decode(key: string, decode: (value: Uint8Array) => unknown): unknown
}

/**
 * Makes a node take part in retirements as 0.5.0 does. It reads no standing report, settles no portion, writes its reports at once and
 * without the marker, and drops the newer fields of every portion that it rewrites. The checkers need a node of today's classes, so
 * `test/released` runs the real release in one such story. The node does ask for new reports when the highest one lapses. 0.5.0
 * does not, and no other server can make up for that (docs/operations/upgrading.md).
 */
export function actAsOlderRelease(node: MeshNode): void {
  const { retirements } = coreOf(node)
  const { known, options, steps } = retirements as unknown as RetirementParts
  const decoding = options.records as unknown as Decoding
  const decode = decoding.decode.bind(decoding)
  decoding.decode = (key, decoder) => {
    const entry = decode(key, decoder)
    if (entry === undefined) return undefined
    if (key.startsWith(RETIREMENT_PREFIX)) return olderRetirement(entry as Retirement)
    return key.startsWith(HOLDING_PREFIX) ? olderHolding(entry as Holding) : undefined
  }
  options.records.readAll()

  known.mayDefer = () => false
  retirements.settled = () => undefined
  const report = steps.report.bind(steps)
  steps.report = (server, member, holding): StrongTransaction => ({
    ...report(server, member, holding),
    success: [
      put(RETIREMENTS_KEY),
      put(`${HOLDING_PREFIX}${server}/${member}`, encodeHolding(olderHolding(holding))),
    ],
  })
  const takeOver = steps.takeOver.bind(steps)
  steps.takeOver = (server, portions) => takeOver(server, portions.map(olderPortion), false)
}

function olderRetirement(entry: Retirement): Retirement {
  return { ...entry, portions: entry.portions.map(olderPortion) }
}

/** The grantor stays, because without it 0.5.0 has a fault of its own that keeps a retirement open. */
function olderPortion(portion: Portion): Portion {
  return { ...portion, chosenAs: undefined, isSettled: false }
}

function olderHolding({ knows, replica, portions }: Holding): Holding {
  const older = portions.map(({ needsGame = false, partition, rows }) => ({ partition, rows, needsGame }))
  return { replica, knows, portions: older }
}
