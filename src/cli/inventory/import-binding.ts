import type { ControlClient } from '../../admin/client.js'
import type { Routes } from '../../admin/routes.js'
import { LockLostError } from '../../base/model/errors.js'
import type { CommandContext } from '../../terminal/context.js'

/** This command's exclusive right to an import. The server gives it up when the connection ends, however that happens. */
export interface ImportBinding extends Disposable {
  /** Fires when another server may have taken over. */
  readonly lost: AbortSignal
}

/** Waits until no other command imports the same rows. Returns undefined, with a warning, if nobody can promise that. */
export async function bindImport(
  { stderr }: CommandContext,
  client: ControlClient<Routes>,
  id: string,
  { local, timeoutMs }: { readonly local?: boolean; readonly timeoutMs: number },
): Promise<ImportBinding | undefined> {
  const unbound = (why: string) =>
    void stderr.write(`warning: ${why}, so importing these rows on another server now would double them\n`)
  if (local) return unbound('--local does not ask the other servers')
  const released = new AbortController()
  const states = client.follow('import_binding', { id, timeout_ms: timeoutMs }, released.signal)
  let state = (await states.next()).value?.state
  if (state === 'waiting') {
    stderr.write('another command is importing the same rows; waiting for it\n')
    state = (await states.next()).value?.state
  }
  if (state !== 'bound') {
    released.abort()
    return unbound(
      state === 'no-group' ? 'the Raft group does not answer' : 'the server cannot bind an import',
    )
  }
  const lost = new AbortController()
  const lose = (cause: unknown) =>
    lost.abort(new LockLostError('this server has lost its hold on the import', { cause }))
  states.next().then(lose, lose)
  return { lost: lost.signal, [Symbol.dispose]: () => released.abort() }
}
