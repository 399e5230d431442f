import { encodeMessage } from '../../base/codec/encode.js'
import { expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import { FrameError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, MachineMemory } from '../../base/ports/environment.js'
import { MAX_NODE_ID_LENGTH, type NodeId } from '../raft/types.js'
import type { RaftDisk } from './raft-disk.js'

/** What a member has last promised to others: a vote in a term, and the log up to an entry. */
export interface RaftWatermark {
  readonly epoch: number
  readonly term: number
  readonly vote: NodeId | undefined
  readonly lastIndex: number
  readonly lastTerm: number
}

/**
 * Keeps this member's latest watermark outside its data directory until the machine reboots. A process whose disk
 * contains everything up to the watermark knows that the disk is not an older copy, and needs no confirmation from
 * the others (`raft/confirmation.ts`).
 */
export class StaleDiskGuard {
  #last: RaftWatermark | undefined

  constructor(
    private readonly memory: MachineMemory,
    private readonly node: NodeId,
  ) {}

  /** Returns undefined if no watermark is stored, as after a reboot or on another machine. */
  read(): RaftWatermark | undefined {
    const bytes = this.memory.read(this.node)
    if (bytes === undefined) return undefined
    try {
      const fields = expectTuple(decodeTuple(bytes), 5, 'stamp')
      const vote = expectString(fields[2], MAX_NODE_ID_LENGTH, 'stamp.vote')
      return {
        epoch: expectUint(fields[0], 'stamp.epoch'),
        term: expectUint(fields[1], 'stamp.term'),
        vote: vote === '' ? undefined : vote,
        lastIndex: expectUint(fields[3], 'stamp.last_index'),
        lastTerm: expectUint(fields[4], 'stamp.last_term'),
      }
    } catch (error) {
      if (error instanceof FrameError) return undefined
      throw error
    }
  }

  /** Call before sending the messages that make the promise. */
  write(stamp: RaftWatermark): void {
    const { epoch, term, vote, lastIndex, lastTerm } = stamp
    const last = this.#last
    const isSame =
      last?.lastIndex === lastIndex && last.lastTerm === lastTerm && last.term === term && last.vote === vote
    if (isSame && last.epoch === epoch) return
    this.#last = stamp
    this.memory.write(this.node, encodeMessage([epoch, term, vote ?? '', lastIndex, lastTerm]))
  }

  /** The stored promise is no longer the last one. */
  forget(): void {
    this.#last = undefined
    this.memory.forget(this.node)
  }
}

export interface Witness {
  readonly disk: RaftDisk
  readonly environment: Pick<Environment, 'machineMemory'>
  readonly logger: Logger
}

/** Whether the disk is certainly not an older copy. Otherwise the other voters must confirm this member. */
export function isNewest({ disk, environment, logger }: Witness, node: NodeId): boolean {
  const stamp = new StaleDiskGuard(environment.machineMemory, node).read()
  if (stamp === undefined) return false
  const keeps = disk.keeps(stamp)
  if (!keeps) logger.warn({ stamp }, 'the raft log was restored from an older copy')
  return keeps
}
