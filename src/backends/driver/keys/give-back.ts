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
 * Restores commands that the backend has lost from the end of its log, or the whole log. Every server that holds
 * more appends it again. Returns false if the local copy does not continue the remaining log.
 * @throws BackendCallError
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
  // A log that starts after a snapshot needs at least one command, so append a no-op.
  const first = () => codec.encode(after + 1, encodeCommand({ kind: 'raise-revision', revision: 1 }))
  const commands = lost.length > 0 ? lost.map((command) => codec.again(command)) : [first()]
  await call(({ keys }) => keys.append({ after, commands }))
  return true
}
