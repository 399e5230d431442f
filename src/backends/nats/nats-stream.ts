import type {
  JetStreamApiError,
  JetStreamClient,
  JetStreamManager,
  StoredMsg,
  StreamConfig,
  StreamInfo,
} from '@nats-io/jetstream'
import { pauseMs } from '../real-time.js'

/** Copied from the client's `JetStreamApiCodes`, because importing them would load the package for every user. */
const WRONG_LAST_SEQUENCE = 10071
/** From NATS 2.11 on, a replicated stream answers a comparison with this while another write is under way. */
const WRITE_UNDER_WAY = 10164
const NOT_FOUND = 10059
const NAME_IN_USE = 10058
/** The answer while another session is creating the same stream. */
const SUBJECTS_IN_USE = 10065
const DELETES_AT_ONCE = 256
/** How often, and how far apart, a session looks for a stream that another one is still creating. */
const CREATION_LOOKS = 40
const CREATION_PAUSE_MS = 50

/** One stream, with the few calls that the backend needs. Unless they say so, the leader of the stream answers them. */
export class NatsStream {
  /** The highest sequence that the stream has reported to this session. */
  private lastSequence = 0

  constructor(
    readonly name: string,
    private readonly client: JetStreamClient,
    private readonly manager: JetStreamManager,
  ) {}

  /**
   * Creates the stream if it is missing, and resolves when it takes messages. An existing stream keeps its settings,
   * which an operator may have changed.
   * @param subject one of the stream's subjects
   */
  async create(config: Partial<StreamConfig>, subject: string): Promise<StreamInfo> {
    const refusal = (await this.exists()) ? undefined : await this.add(config)
    // NATS reports a stream that another session is creating before that stream is complete.
    for (let look = 1; ; look++) {
      try {
        const info = await this.info()
        if (info.state.last_seq === 0) await this.probe(subject)
        return info
      } catch (error) {
        if (look === CREATION_LOOKS) throw refusal ?? error
        await pauseMs(CREATION_PAUSE_MS)
      }
    }
  }

  /** Returns the refusal if another session may be creating the stream. */
  private async add(config: Partial<StreamConfig>): Promise<unknown> {
    try {
      await this.manager.streams.add({ ...config, name: this.name })
      return undefined
    } catch (error) {
      if (codeOf(error) === NAME_IN_USE || codeOf(error) === SUBJECTS_IN_USE) return error
      throw error
    }
  }

  async exists(): Promise<boolean> {
    try {
      await this.info()
      return true
    } catch (error) {
      if (codeOf(error) === NOT_FOUND) return false
      throw error
    }
  }

  /** Publishes under a condition that never holds. Only a working stream answers that with a refusal. */
  private async probe(subject: string): Promise<void> {
    await this.publishAfter(subject, new Uint8Array(0), { lastSequence: Number.MAX_SAFE_INTEGER })
  }

  /** Fails if the stream has gone back, since the session has cached messages by their sequence. */
  async info(subjects?: string): Promise<StreamInfo> {
    const { lastSequence } = this
    const info = await this.manager.streams.info(this.name, {
      ...(subjects !== undefined && { subjects_filter: subjects }),
    })
    if (info.state.last_seq < lastSequence)
      throw new Error(`the stream ${this.name} has lost messages, or was removed and made again`)
    this.lastSequence = Math.max(this.lastSequence, info.state.last_seq)
    return info
  }

  /** Subjects that have a message. */
  async subjects(filter: string): Promise<string[]> {
    const { state } = await this.info(filter)
    return Object.keys(state.subjects ?? {})
  }

  last(subject: string): Promise<StoredMsg | null> {
    return this.manager.streams.getMessage(this.name, { last_by_subj: subject })
  }

  /** The first message of a subject after a sequence. */
  after(subject: string, sequence: number): Promise<StoredMsg | null> {
    const query = { seq: sequence + 1, next_by_subj: subject }
    return this.manager.streams.getMessage(this.name, query)
  }

  at(sequence: number): Promise<StoredMsg | null> {
    return this.manager.streams.getMessage(this.name, { seq: sequence })
  }

  /** For a message that never changes. Any replica of the stream may answer, and does so faster. */
  async unchangingAt(sequence: number): Promise<Uint8Array | undefined> {
    const message =
      (await this.manager.direct.getMessage(this.name, { seq: sequence })) ?? (await this.at(sequence))
    return message?.data
  }

  /** Returns the sequence of the message. */
  async publish(subject: string, bytes: Uint8Array): Promise<number> {
    const { seq } = await this.client.publish(subject, bytes)
    return seq
  }

  /** Publishes only if the last message is the expected one, in the subject or in the stream; undefined if it is another one. */
  async publishAfter(
    subject: string,
    bytes: Uint8Array,
    expect: { readonly lastSubjectSequence: number } | { readonly lastSequence: number },
  ): Promise<number | undefined> {
    try {
      const { seq } = await this.client.publish(subject, bytes, { expect })
      return seq
    } catch (error) {
      if (codeOf(error) === WRONG_LAST_SEQUENCE || codeOf(error) === WRITE_UNDER_WAY) return undefined
      throw error
    }
  }

  /** Removes the messages before a sequence: of one subject, or of all. */
  async cut(before: number, subject?: string): Promise<void> {
    // NATS treats a bound of 1 as no bound and would purge everything.
    if (before <= 1) return
    await this.manager.streams.purge(this.name, {
      seq: before,
      ...(subject !== undefined && { filter: subject }),
    })
  }

  /** Removes single messages. */
  async delete(sequences: readonly number[]): Promise<void> {
    for (let at = 0; at < sequences.length; at += DELETES_AT_ONCE) {
      const some = sequences.slice(at, at + DELETES_AT_ONCE)
      // Ignore failures: another server may have purged the message, and a leftover only takes space.
      await Promise.allSettled(
        some.map((sequence) => this.manager.streams.deleteMessage(this.name, sequence, false)),
      )
    }
  }

  async remove(subject: string): Promise<void> {
    await this.manager.streams.purge(this.name, { filter: subject })
  }
}

function codeOf(error: unknown): number | undefined {
  return error instanceof Error ? (error as JetStreamApiError).code : undefined
}
