import { SiloMeshError } from '../../src/base/model/errors.js'
import type { Timer } from '../../src/base/ports/environment.js'
import type { Withdrawal } from '../../src/items/withdrawals/withdrawal.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'

/** What a call may need beyond its timeout: the least time for the disk, and one round trip for rights. */
const GRACE_MS = 1_100
const HOLD_POLL_MS = 50

interface AwaitedCall {
  readonly name: string
  readonly amount: bigint
  readonly timeoutMs: number
  readonly mayBeProvisional: () => boolean
}

/**
 * Judges how an awaited withdrawal outside a session ends (W28), and passes its outcome on. Conservation (C1) shows that a
 * refusal has taken nothing, and `W12` that a retry takes nothing more.
 */
export async function judgeAwaited(
  run: Run,
  server: Server<MeshNode>,
  node: MeshNode,
  { amount, mayBeProvisional, name, timeoutMs }: AwaitedCall,
  asked: Promise<Withdrawal>,
): Promise<Withdrawal> {
  const fail = (detail: string) => run.fail('W28', `${name} ${detail}`, server.number)
  const { environment, moveGate } = coreOf(node)
  const { scheduler } = environment
  // A paused process fires its timers late, so the last one begins only after those of the call have had their turn.
  const startWatch = () => {
    // Each hold replaces this object, and may catch a call that is already waiting for rights.
    const { unheld } = moveGate
    return scheduler.after(timeoutMs + GRACE_MS, () => {
      watch =
        moveGate.unheld === unheld
          ? scheduler.after(GRACE_MS, () => fail(`outlasts its timeout of ${timeoutMs} ms`))
          : awaitHold()
    })
  }
  // A call's timeout begins when a backup's hold lets it in, and U12 bounds that hold.
  const awaitHold = (): Timer =>
    moveGate.isClosing
      ? scheduler.after(HOLD_POLL_MS, () => {
          watch = awaitHold()
        })
      : startWatch()
  let watch = awaitHold()
  try {
    const withdrawal = await asked
    run.checked('W28')
    if (withdrawal.state !== 'durable') fail('resolves before it is on disk')
    if (withdrawal.kind !== 'backed' && !mayBeProvisional())
      fail('is provisional, although nobody has asked for that')
    return withdrawal
  } catch (error) {
    if (!(error instanceof SiloMeshError)) throw error
    const carried = error.withdrawal?.amount
    if (carried !== (error.code === 'OUTCOME_UNKNOWN' ? amount : undefined))
      fail(`fails with ${error.code}, which carries ${carried ?? 'no'} items`)
    throw error
  } finally {
    watch.cancel()
  }
}
