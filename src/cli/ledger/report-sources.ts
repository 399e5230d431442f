import type { Given } from '../../admin/routes.js'
import { isAway, type LedgerSource, shortfallsOf } from '../../history/core/shortfalls.js'
import type { CommandContext } from '../../terminal/context.js'
import { plain } from '../../terminal/visible.js'
import { ExitCode } from '../exit-codes.js'

type Source = Given<'ledger_mesh'>['servers'][number]

/** A network of disposable servers has thousands that are gone. */
const GONE_NAMED = 20

/** Names whatever the answer lacks, and returns the exit code. */
export function reportSources({ stderr }: CommandContext, servers: readonly Source[]): number {
  const sources = servers.map(sourceFromWire)
  const noticesOf = (isGone: boolean) => {
    const shortfalls = sources.filter(({ state }) => (state === 'gone') === isGone).flatMap(shortfallsOf)
    return [...new Set(shortfalls.map(({ message }) => plain(message)))]
  }
  const ofGone = noticesOf(true)
  for (const notice of [...noticesOf(false), ...ofGone.slice(0, GONE_NAMED)]) stderr.write(`${notice}\n`)
  if (ofGone.length > GONE_NAMED)
    stderr.write(`and ${ofGone.length - GONE_NAMED} more such notes on servers that are gone: give --since\n`)
  const isAwaited = sources
    .filter(isAway)
    .flatMap(shortfallsOf)
    .some(({ cause }) => cause !== 'machines')
  return isAwaited ? ExitCode.tryAgain : ExitCode.ok
}

function sourceFromWire(source: Source): LedgerSource {
  const missing = source.missing?.map(({ since_ms: sinceMs, until_ms: untilMs }) => ({
    sinceMs,
    ...(untilMs && { untilMs }),
  }))
  return {
    serverId: source.server_id,
    state: source.state,
    ...(source.error && { error: source.error }),
    ...(source.kept_since_ms && { keptSinceMs: source.kept_since_ms }),
    ...(source.stopped_at_ms && { stoppedAtMs: source.stopped_at_ms }),
    ...(source.copied_by && { copiedBy: source.copied_by }),
    ...(missing && { missing }),
    ...(source.lacks_machines && { lacksMachines: true }),
    ...(source.lacks_worlds && { lacksWorlds: source.lacks_worlds }),
  }
}
