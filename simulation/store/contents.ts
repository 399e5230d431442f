import { Authenticator } from '../../src/backends/driver/authenticator.js'
import { placeOf } from '../../src/backends/driver/row-check.js'
import { MemoryCells } from '../../src/backends/memory/memory-cells.js'
import { MemoryLog } from '../../src/backends/memory/memory-log.js'
import {
  type CellPiece,
  type LogPage,
  MAX_MESSAGES_SENT,
  MAX_MESSAGES_WAITING,
  type ServerMessage,
} from '../../src/base/ports/backend.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { encodeDelta } from '../../src/state/codec/delta-encoder.js'
import { CellKind } from '../../src/state/model/cell.js'
import { Partition } from '../../src/state/partition/partition.js'

/** Share of edits that hit the newest row, which some server has yet to read. */
const NEWEST_SHARE = 0.3

/** What a simulated store holds at one moment. */
export class Contents {
  readonly #mailboxes = new Map<string, Uint8Array[]>()
  readonly #altered = new Set<Uint8Array>()

  constructor(
    readonly cells = new MemoryCells(),
    public log = new MemoryLog(),
  ) {}

  /** Without messages: no store keeps these when it goes back. */
  copy(): Contents {
    return new Contents(this.cells.copy(), this.log.copy())
  }

  get isEdited(): boolean {
    return this.#altered.size > 0
  }

  /** Alters one command and one piece, as somebody might by hand. */
  edit(random: SeededRandom): void {
    const pick = <Row>(rows: readonly Row[]) =>
      random.chance(NEWEST_SHARE) ? rows.at(-1)! : random.pick(rows)
    const altered = (bytes: Uint8Array) => {
      const longer = Uint8Array.of(0, ...bytes)
      this.#altered.add(longer)
      return longer
    }
    const { commands, first } = this.#wholeLog()
    if (commands.length > 0) {
      const victim = pick(commands)
      this.log = new MemoryLog()
      this.log.append({
        after: first - 1,
        commands: commands.map((bytes) => (bytes === victim ? altered(bytes) : bytes)),
      })
    }
    const pieces = this.#pieces()
    if (pieces.length === 0) return
    const piece = pick(pieces)
    this.cells.offer([{ ...piece, bytes: altered(piece.bytes) }])
  }

  /** Names those that are still here. */
  alteredRows(): string[] {
    const { commands, first } = this.#wholeLog()
    const pieces = this.#pieces().filter(({ bytes }) => this.#altered.has(bytes))
    return [
      ...commands.flatMap((bytes, at) => (this.#altered.has(bytes) ? [`command ${first + at}`] : [])),
      ...pieces.map(({ from, replica, to }) => `piece (${from}, ${to}] of ${replica}`),
    ]
  }

  #wholeLog(): LogPage {
    const { first } = this.log.read({ from: 0, maxBytes: 0 })
    return this.log.read({ from: first, maxBytes: Number.POSITIVE_INFINITY })
  }

  #pieces(): CellPiece[] {
    const all = { partition: '', after: 0, maxBytes: Number.POSITIVE_INFINITY }
    return this.cells.positions('').flatMap(({ replica }) => this.cells.read({ ...all, replica }))
  }

  send(messages: readonly ServerMessage[]): void {
    for (const { bytes, to } of messages) {
      const mailbox = this.#mailboxes.get(to) ?? []
      this.#mailboxes.set(to, mailbox)
      if (mailbox.length < MAX_MESSAGES_WAITING) mailbox.push(bytes)
    }
  }

  receive(server: string): Uint8Array[] {
    return this.#mailboxes.get(server)?.splice(0, MAX_MESSAGES_SENT) ?? []
  }
}

/** The data of another mesh with the same name, whose servers have another secret. */
export function strangersContents(): Contents {
  const authenticator = new Authenticator(new Uint8Array(32).fill(1), 'simulated')
  const contents = new Contents()
  const partition = new Partition('')
  const replica = 'stranger@1'
  partition.writeAs(replica)
  partition.own.deposit(
    partition.table.entry(partition.table.namespace(CellKind.counter, 'vault'), 'sim:item_0'),
    1_000,
  )
  const flush = partition.prepareFlush(1_000)!
  const [delta] = flush.deltas
  const span = { partition: '', replica, from: 0, to: delta!.to }
  const bytes = encodeDelta(delta!)
  contents.cells.offer([
    {
      partition: 'marks',
      replica: authenticator.mark,
      from: 0,
      to: 1,
      bytes: Buffer.from(authenticator.mark),
    },
    { ...span, bytes: authenticator.authenticate(placeOf(span), bytes) },
  ])
  contents.log.append({ after: 0, commands: [authenticator.authenticate('log 1', Buffer.from('a command'))] })
  return contents
}
