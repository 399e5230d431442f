import { AbortedError, JoinRefusedError, SiloMeshError } from '../../base/model/errors.js'
import type { Channel, KeyPair, Network, Scheduler } from '../../base/ports/environment.js'
import { armLimit } from '../../base/util/deadline.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import { HELLO_TIMEOUT_MS } from '../link/link-manager-options.js'
import { decodeJoinAnswer, encodeJoinRequest, type JoinRequest, type Welcome } from './core/join-messages.js'

export interface JoinTarget {
  readonly network: Network
  readonly address: string
  readonly handshakeTimeoutMs: number
}

export interface AskOptions {
  readonly request: JoinRequest
  readonly keyPair: KeyPair
  /** Only a server that proves one of these keys gets to see the token's proof. */
  readonly serverKeys: readonly Uint8Array[]
  readonly scheduler: Scheduler
  readonly signal?: AbortSignal
}

/** Asks one server after the other, until one decides. @throws JoinRefusedError, AbortedError */
export async function askToJoin(targets: readonly JoinTarget[], options: AskOptions): Promise<Welcome> {
  let failure = new JoinRefusedError('unreachable')
  for (const target of targets) {
    try {
      return await askOne(target, options)
    } catch (error) {
      if (options.signal?.aborted) throw new AbortedError('joining was aborted')
      if (!(error instanceof SiloMeshError)) throw error
      const refused =
        error instanceof JoinRefusedError ? error : new JoinRefusedError('unreachable', { cause: error })
      if (!refused.retryable && refused.reason !== 'other-mesh') throw refused
      // A server's refusal is more informative than being unreachable.
      if (failure.reason === 'unreachable' || refused.reason === 'no-quorum') failure = refused
    }
  }
  throw failure
}

async function askOne({ network, ...target }: JoinTarget, options: AskOptions): Promise<Welcome> {
  const { keyPair, serverKeys, signal } = options
  const channel = await network.dial({ ...target, keyPair, ...(signal && { signal }) })
  const answered = nextMessage(channel, options)
  try {
    if (!serverKeys.some((key) => sameBytes(key, channel.remotePublicKey)))
      throw new JoinRefusedError('other-mesh')
    channel.send(encodeJoinRequest(options.request))
    const bytes = await answered
    const answer = bytes ? decodeJoinAnswer(bytes) : ({ refusal: 'unreachable' } as const)
    if ('refusal' in answer) throw new JoinRefusedError(answer.refusal)
    return answer
  } finally {
    channel.close('the token was answered')
  }
}

function nextMessage(channel: Channel, { scheduler, signal }: AskOptions): Promise<Uint8Array | undefined> {
  return new Promise((resolve) => {
    const limit = { timeoutMs: 2 * HELLO_TIMEOUT_MS, ...(signal && { signal }) }
    const disarm = armLimit(scheduler, limit, () => resolve(undefined))
    const message = (bytes?: Uint8Array) => {
      disarm()
      resolve(bytes)
    }
    channel.setHandler({ message, drain: () => undefined, closed: () => message() })
  })
}
