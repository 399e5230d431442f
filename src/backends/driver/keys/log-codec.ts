import { encodeMessage } from '../../../base/codec/encode.js'
import type { RandomSource } from '../../../base/ports/environment.js'
import { requestToTuple } from '../../../consensus/kv/command-codec.js'
import { type Command, withoutSession } from '../../../consensus/kv/commands.js'
import {
  decodeLogCommand,
  encodeLogCommand,
  LOG_COMMAND_ID_BYTES,
  type LogCommand,
  logCommandOf,
} from '../core/log-command.js'
import type { Seal } from '../seal.js'

/** Encodes commands for a backend's log, each with a random id and a seal. */
export class LogCodec {
  constructor(
    readonly seal: Seal,
    private readonly random: Pick<RandomSource, 'bytes'>,
  ) {}

  /** A new command for the place `index`. */
  encode(index: number, data: Uint8Array): Uint8Array {
    const id = this.random.bytes(LOG_COMMAND_ID_BYTES)
    return this.seal.close(placeOf(index), encodeLogCommand(id, data))
  }

  /** Encodes a command again exactly as it was in the log. */
  again(command: LogCommand): Uint8Array {
    return this.seal.close(placeOf(command.index), logCommandOf(command))
  }

  /** Returns undefined if the row was altered. */
  decode(index: number, sealed: Uint8Array): LogCommand | undefined {
    const bytes = this.seal.open(placeOf(index), sealed)
    return bytes && decodeLogCommand(bytes, index)
  }
}

function placeOf(index: number): string {
  return `log ${index}`
}

/** A command of the server itself, which needs no session. */
export function encodeCommand(command: Command): Uint8Array {
  return encodeMessage(requestToTuple(withoutSession(command)))
}
