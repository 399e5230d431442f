import { ANCHOR_PREFIX, lastSegment } from '../../src/consensus/registry/keys.js'
import { TRANSFERS } from '../../src/consensus/registry/transfer-records.js'
import type { Run } from '../run/run.js'
import { strongKeysOf } from '../strong/access.js'
import type { Checker } from './checker.js'

/**
 * Anchors and transfers are whole on every server (RAFT-16). Each position has one anchor, and each anchor has one
 * place in its storage. Each transfer has two ends, and both are anchors that exist.
 */
export function registryWhole(run: Run): Checker {
  return {
    invariants: ['RAFT-16'],
    atEnd() {
      for (const server of run.cluster.servers) {
        if (server.node === undefined) continue
        const problem = brokenRule(
          strongKeysOf(server.node)
            .list('')
            .map(({ key, value }) => [key, new TextDecoder().decode(value)]),
        )
        run.checked('RAFT-16')
        if (problem !== undefined) run.fail('RAFT-16', `${server.name}: ${problem}`, server.number)
      }
    },
  }
}

function brokenRule(entries: readonly (readonly [key: string, text: string])[]): string | undefined {
  const keys = new Set(entries.map(([key]) => key))
  const isAnchor = (id: string) => keys.has(ANCHOR_PREFIX + id)
  const isTransfer = (id: string) => TRANSFERS.prefixes.some((prefix) => keys.has(prefix + id))
  const counts = new Map<string, number>()
  for (const [key, text] of entries) {
    const kind = kindOf(key)
    counts.set(kind, (counts.get(kind) ?? 0) + 1)
    const last = lastSegment(key)
    const owner = key.split('/')[1]!
    if (kind === 'anchor-at' && !isAnchor(text)) return `${key} names no anchor`
    if (kind === 'anchor-in' && !isAnchor(last)) return `${key} names no anchor`
    if (kind === 'anchor-links' && !isAnchor(last)) return `${key} is left of an anchor`
    if (kind === 'transfer-at' && !isAnchor(owner)) return `transfer ${last} ends at no anchor`
    if (kind === 'transfer-at' && !isTransfer(last)) return `${key} is left of a transfer`
    if (kind === 'transfer-owner' && !isTransfer(last)) return `${key} is left of a transfer`
  }
  const count = (kind: string) => counts.get(kind) ?? 0
  if (count('anchor-at') !== count(ANCHOR_PREFIX)) return 'not one position for each anchor'
  if (count('anchor-in') !== count(ANCHOR_PREFIX)) return 'not one storage for each anchor'
  return count('transfer-at') === 2 * count(TRANSFERS.stem) ? undefined : 'not two ends for each transfer'
}

function kindOf(key: string): string {
  if (key.startsWith(ANCHOR_PREFIX)) return ANCHOR_PREFIX
  return key.startsWith(TRANSFERS.stem) ? TRANSFERS.stem : key.slice(0, key.indexOf('/'))
}
