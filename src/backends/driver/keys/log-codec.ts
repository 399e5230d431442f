import { encodeMessage } from '../../../base/codec/encode.js'
import type { RandomSource } from '../../../base/ports/environment.js'
import { requestToTuple } from '../../../consensus/kv/command-codec.js'
import { type Command, withoutSession } from '../../../consensus/kv/commands.js'
import type { Authenticator } from '../authenticator.js'
import {
  decodeLogCommand,
  encodeLogCommand,
  LOG_COMMAND_ID_BYTES,
  type LogCommand,
  logCommandOf,
} from '../core/log-command.js'

/** Encodes commands for a backend's log, each with a random id and a tag. */
export class LogCodec {
  constructor(
    readonly authenticator: Authenticator,
    private readonly random: Pick<RandomSource, 'bytes'>,
  ) {}

  /** A new command for the place `index`. */
  encode(index: number, data: Uint8Array): Uint8Array {
    const id = this.random.bytes(LOG_COMMAND_ID_BYTES)
    return this.authenticator.authenticate(placeOf(index), encodeLogCommand(id, data))
  }

  /** Encodes a command again exactly as it was in the log. */
  again(command: LogCommand): Uint8Array {
    return this.authenticator.authenticate(placeOf(command.index), logCommandOf(command))
  }

  /** Returns undefined if the row was altered. */
  decode(index: number, tagged: Uint8Array): LogCommand | undefined {
    const bytes = this.authenticator.verify(placeOf(index), tagged)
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
