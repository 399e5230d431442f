import type { Numbered } from '../history/history.js'
import type { KeyUse } from '../history/records.js'
import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'
import { addTo } from './groups.js'

type Use = Numbered<KeyUse>
type Done = Use & Required<Pick<KeyUse, 'end' | 'version'>>

/**
 * Anchors and transfers are linearizable (Herlihy and Wing 1990). Each write stores its own id, and versions give the order
 * of writes. So no search is needed (Gibbons and Korach 1997): that order must agree with real time.
 */
export const strongKeys: Check = ({ operations }) => {
  const byKey = new Map<string, Use[]>()
  for (const each of operations)
    if (each.type === 'write-key' || each.type === 'read-key') addTo(byKey, each.key, each)
  const keys = [...byKey.values()]
  const findings = keys.flatMap((uses) => [...wrongValues(uses), ...wrongOrder(uses)])
  return failIfAny('strong keys are linearizable', keys.flat().filter(isDone).length, findings)
}

/** One version has one value, and one write has one version. */
function wrongValues(uses: readonly Use[]): Finding[] {
  const writes = new Map(uses.filter(({ type }) => type === 'write-key').map((write) => [write.id, write]))
  const first = new Map<string | number, Done>()
  return uses.filter(isDone).flatMap((use) => {
    const write = writes.get(writeOf(use))
    if (writeOf(use) !== '' && !write) return [finding([use], 'has read a value that nobody wrote')]
    if (write?.outcome === 'failed') return [finding([use, write], 'has read a write that was refused')]
    const others = [use.version, writeOf(use)].map((key) => first.get(key) ?? first.set(key, use).get(key)!)
    const other = others.find((one) => one.version !== use.version || writeOf(one) !== writeOf(use))
    return other ? [finding([other, use], 'disagree about the version of a write')] : []
  })
}

/**
 * An operation that begins after another has ended must not see an older version, and a write must get a newer one.
 */
function wrongOrder(uses: readonly Use[]): Finding[] {
  const ended = uses.filter(isDone).sort((left, right) => left.end - right.end)
  // If a write got no answer, a read of its value reveals its version.
  const versions = new Map(ended.map((use) => [writeOf(use), use.version]))
  const findings: Finding[] = []
  let latest: Done | undefined
  let next = 0
  for (const use of uses.toSorted((left, right) => left.start - right.start)) {
    for (; next < ended.length && ended[next]!.end < use.start; next++)
      if (ended[next]!.version > (latest?.version ?? -1)) latest = ended[next]
    const isWrite = use.type === 'write-key'
    const version = isWrite ? versions.get(use.id) : use.version
    if (
      !latest ||
      version === undefined ||
      version > latest.version ||
      (version === latest.version && !isWrite)
    )
      continue
    findings.push(
      finding(
        [latest, use],
        `ran one after the other, and have the versions ${latest.version} and ${version}`,
      ),
    )
  }
  return findings
}

function isDone(use: Use): use is Done {
  return use.outcome === 'ok' && use.version !== undefined && use.end !== undefined
}

function writeOf({ id, type, value = '' }: Use): string {
  return type === 'write-key' ? id : value
}

function finding(uses: readonly Use[], text: string): Finding {
  return { text: `${uses[0]!.key}: ${named(uses)} ${text}`, lines: linesOf(uses) }
}
