import { type LogPage, MAX_COMMANDS_APPENDED } from '../../../base/ports/backend.js'
import type { Call } from '../session-keeper.js'
import { encodeCommand, type LogCodec } from './log-codec.js'
import type { LogCopy } from './log-copy.js'
import { storeSnapshot } from './log-snapshots.js'

interface Giver {
  readonly codec: LogCodec
  readonly copy: LogCopy
  /** The copy continues the log, and is about to be appended. */
  readonly onFit: () => void
}

/**
 * The backend has lost the end of its log, or all of it. Each server that has more appends it again. Returns false when that does
 * not follow what is left. @throws BackendCallError
 */
export async function giveBack(
  call: Call,
  { last }: LogPage,
  { codec, copy, onFit }: Giver,
): Promise<boolean> {
  const known = last === 0 ? copy.start : copy.endAt(last)
  if (!known) return false
  if (last > 0) {
    const { commands } = await call(({ keys }) => keys.read({ from: last, maxBytes: 1 }))
    if (!commands[0] || codec.decode(last, commands[0])?.term !== known.term) return false
  }
  const { start, snapshot } = copy
  onFit()
  if (last === 0 && start.index > 0 && snapshot) await storeSnapshot(call, codec, start, snapshot)
  const after = known.index
  const lost = copy.after(after).slice(0, MAX_COMMANDS_APPENDED)
  // A log that begins behind a snapshot needs a command to begin with.
  const first = () => codec.encode(after + 1, encodeCommand({ kind: 'raise-revision', revision: 1 }))
  const commands = lost.length > 0 ? lost.map((command) => codec.again(command)) : [first()]
  await call(({ keys }) => keys.append({ after, commands }))
  return true
}
