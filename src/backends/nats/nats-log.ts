import { encodeMessage } from '../../base/codec/encode.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import { TupleReader } from '../../base/codec/tuple-reader.js'
import {
  type CommandLog,
  type LogAppend,
  type LogPage,
  type LogQuery,
  MAX_COMMAND_BYTES,
  MAX_COMMANDS_APPENDED,
} from '../../base/ports/backend.js'
import type { NatsStream } from './nats-stream.js'
import type { NatsSubjects } from './nats-subjects.js'

export interface NatsLogOptions {
  readonly keys: NatsStream
  /** Has the message that says where the log begins. */
  readonly cells: NatsStream
  readonly subjects: NatsSubjects
  readonly messageBytes: number
  readonly onAppended: () => void
}

/** The commands of one message: they follow the command with the index `after`. */
interface Batch {
  readonly after: number
  readonly commands: readonly Uint8Array[]
}

interface Ends {
  /** Sequences of the first and the last message. */
  readonly firstSequence: number
  readonly lastSequence: number
  /** Index of the first and the last command. */
  readonly first: number
  readonly last: number
}

/** The bytes that a batch takes in addition to its commands. */
const OVERHEAD_BYTES = 1_024
const OVERHEAD_PER_COMMAND_BYTES = 5
/** Messages that are fetched together. One at a time, a distant server would read more slowly than a near one writes. */
const MESSAGES_AT_ONCE = 32
/** A read that begins at most so many commands after the last one has ended needs no search. */
const NEAR_COMMANDS = 2 * MAX_COMMANDS_APPENDED

/**
 * The log of strong keys in a stream. An append is one message, which NATS accepts only if the stream's last message
 * is the expected one. The last message is never purged, because it tells where the log continues. The log's first
 * index is therefore kept in another stream.
 */
export class NatsLog implements CommandLog {
  /** The message that was read last: reading goes on there. */
  private place: { readonly sequence: number; readonly batch: Batch } | undefined
  /** Where the last read has ended. It is only a hint, so it outlasts changes of the stream. */
  private reached: { readonly sequence: number; readonly after: number } | undefined
  /** The stamp of the first message, and the index of the command before it. */
  private beginning: { readonly stamp: string; readonly after: number } | undefined
  /** The stamp of the stream's last message when `place` and `end` were read. */
  private lastStamp = ''
  /** The last message that this server knows, and the index of its last command. */
  private end: { readonly sequence: number; readonly last: number } | undefined

  constructor(private readonly options: NatsLogOptions) {}

  async read({ from, maxBytes }: LogQuery): Promise<LogPage> {
    const ends = await this.ends()
    const { first, last } = ends
    const commands: Uint8Array[] = []
    if (from < first || from > last) return { first, last, commands }
    let bytes = 0
    for await (const batch of this.batchesFrom(from, ends)) {
      for (const command of batch.commands.slice(Math.max(0, from - batch.after - 1))) {
        if (bytes >= maxBytes) return { first, last, commands }
        commands.push(command)
        bytes += command.length
      }
    }
    return { first, last, commands }
  }

  /** Yields the messages from the one with this command on, and perhaps some before it. */
  private async *batchesFrom(index: number, ends: Ends): AsyncIterable<Batch> {
    const { firstSequence, lastSequence } = ends
    const { reached } = this
    const isNear =
      reached !== undefined &&
      reached.after < index &&
      index <= reached.after + NEAR_COMMANDS &&
      reached.sequence >= firstSequence &&
      reached.sequence <= lastSequence
    let sequence = isNear ? reached.sequence : await this.find(index, ends)
    for (let isFirst = true; sequence <= lastSequence; isFirst = false) {
      const count = Math.min(MESSAGES_AT_ONCE, lastSequence - sequence + 1)
      const batches = await Promise.all(Array.from({ length: count }, (_, at) => this.batch(sequence + at)))
      if (isNear && isFirst && batches[0]!.after >= index) {
        // The stream has gone back and grown again since the last read.
        this.reached = undefined
        return yield* this.batchesFrom(index, ends)
      }
      for (const batch of batches) {
        this.reached = { sequence: sequence++, after: batch.after }
        yield batch
      }
    }
  }

  async append({ after, commands }: LogAppend): Promise<number> {
    const { keys, messageBytes, onAppended, subjects } = this.options
    let lastSequence = this.end?.last === after ? this.end.sequence : undefined
    if (lastSequence === undefined) {
      const ends = await this.ends()
      if (ends.last !== 0 && ends.last !== after) return 0
      lastSequence = ends.lastSequence
    }
    let bytes = OVERHEAD_BYTES
    const taken = commands.filter((command) => {
      bytes += command.length + OVERHEAD_PER_COMMAND_BYTES
      return bytes <= messageBytes
    })
    const message = encodeMessage([after, taken], messageBytes)
    const sequence = await keys.publishAfter(subjects.commands, message, { lastSequence })
    this.end = sequence === undefined ? undefined : { sequence, last: after + taken.length }
    if (sequence === undefined) return 0
    onAppended()
    return taken.length
  }

  async truncate(before: number): Promise<void> {
    const { cells, keys, subjects } = this.options
    const ends = await this.ends()
    const first = Math.min(before, ends.last + 1)
    if (first <= ends.first) return
    await cells.publish(subjects.firstCommand, encodeMessage([first]))
    await keys.cut(await this.find(Math.min(first, ends.last), ends))
  }

  private async ends(): Promise<Ends> {
    const { cells, keys, subjects } = this.options
    const [{ state }, beginning] = await Promise.all([keys.info(), cells.last(subjects.firstCommand)])
    const [firstSequence, lastSequence] = [state.first_seq, state.last_seq]
    if (state.messages === 0) return { firstSequence, lastSequence, first: 1, last: 0 }
    // A stream that went back and grew again has other messages at the same sequences, but not with the same times.
    const lastStamp = `${lastSequence} ${state.last_ts}`
    if (lastStamp !== this.lastStamp) {
      this.place = undefined
      this.end = undefined
      this.lastStamp = lastStamp
    }
    const after = await this.beginningAt(firstSequence, `${firstSequence} ${state.first_ts}`)
    const last = await this.lastAt(lastSequence)
    const cutBefore = beginning ? new TupleReader(decodeTuple(beginning.data), 'beginning').integer() : 0
    // Ignore a start marker beyond the end, which is left over from an earlier log.
    const first = cutBefore > last + 1 ? after + 1 : Math.max(after + 1, cutBefore)
    return { firstSequence, lastSequence, first, last }
  }

  private async beginningAt(sequence: number, stamp: string): Promise<number> {
    if (this.beginning?.stamp !== stamp) this.beginning = { stamp, after: (await this.batch(sequence)).after }
    return this.beginning.after
  }

  private async lastAt(sequence: number): Promise<number> {
    if (this.end?.sequence === sequence) return this.end.last
    const { after, commands } = await this.batch(sequence)
    this.end = { sequence, last: after + commands.length }
    return this.end.last
  }

  /** Finds the message that holds a command by binary search, first trying the message after the last one read. */
  private async find(index: number, { firstSequence, lastSequence }: Ends): Promise<number> {
    let [low, high] = [firstSequence, lastSequence]
    if (this.place && this.place.batch.after < index && this.place.sequence >= low) low = this.place.sequence
    let isNear = true
    while (low < high) {
      const middle = isNear ? low + 1 : Math.ceil((low + high) / 2)
      isNear = false
      if ((await this.batch(middle)).after < index) low = middle
      else high = middle - 1
    }
    return low
  }

  private async batch(sequence: number): Promise<Batch> {
    if (this.place?.sequence === sequence) return this.place.batch
    const message = await this.options.keys.at(sequence)
    // Another server has cut the log meanwhile. The node reads again.
    if (!message) throw new Error(`the message ${sequence} of the strong keys is gone`)
    const reader = new TupleReader(decodeTuple(message.data), 'commands')
    const after = reader.integer()
    const commands = reader.list('commands', MAX_COMMANDS_APPENDED, (each) => each.bytes(MAX_COMMAND_BYTES))
    this.place = { sequence, batch: { after, commands } }
    return this.place.batch
  }
}
