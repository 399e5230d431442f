import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { answerFromTuple, answerToTuple, askFromTuple, askToTuple } from '../../src/audit/core/messages.js'
import { AuditSessions } from '../../src/audit/core/sessions.js'
import { encodeMessage } from '../../src/base/codec/encode.js'
import { MessageType } from '../../src/base/codec/message-type.js'
import { decodeTuple } from '../../src/base/codec/safe-cbor.js'
import type { WireTuple, WireValue } from '../../src/base/codec/wire-value.js'
import { STATE_MACHINE_LIMITS } from '../../src/consensus/kv/limits.js'
import { decodeLine, encodeLines } from '../../src/durable/ledger/lines.js'
import { Patience } from '../../src/mesh/gossip/core/patience.js'
import type { Peer } from '../../src/mesh/gossip/core/peer.js'
import {
  positionsFromTuple,
  positionsRequestFromTuple,
  positionsRequestToTuple,
  positionsToTuple,
} from '../../src/mesh/gossip/core/position-messages.js'
import { encodePassOn, passOnFromTuple } from '../../src/mesh/gossip/core/rounds/pass-on-message.js'
import { encodeFrame } from '../../src/mesh/link/frame.js'
import { encodeHello, encodeHelloMessage, type Hello } from '../../src/mesh/link/hello.js'
import { helloProof, type Role } from '../../src/mesh/link/proof.js'
import { encodeDelta } from '../../src/state/codec/delta-encoder.js'
import { type Cell, CellKind, type Delta, type ObjectValue } from '../../src/state/model/cell.js'
import { foldedEventFromValue, foldedEventToValue } from '../../src/state/model/folded-event.js'
import { Partition } from '../../src/state/partition/partition.js'
import { nonEmpty } from '../non-empty.js'
import { ROOT } from '../project.js'

const read = (path: string) => readFileSync(join(ROOT, path), 'utf8')
const PROTOCOL = read('docs/internals/protocol.md')
const VECTORS = JSON.parse(read('docs/internals/protocol-vectors.json'))

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString('hex')
const unhex = (text: string) => Uint8Array.from(Buffer.from(text, 'hex'))

t.test('the message types', async (t) => {
  const index = PROTOCOL.slice(PROTOCOL.indexOf('| section | types |'), PROTOCOL.indexOf('## 6.'))
  const shown = [...index.matchAll(/(\w+) \((\d+)\)/g)]
  t.same(Object.fromEntries(shown.map(([, name, type]) => [name, Number(type)])), MessageType)
})

t.test('the kinds of cells', async (t) => {
  const section = PROTOCOL.slice(PROTOCOL.indexOf('### Cells'), PROTOCOL.indexOf('### Delta'))
  const shown = [...section.matchAll(/^\| (\d+) \| (\w+) \|/gm)]
  t.same(Object.fromEntries(shown.map(([, kind, name]) => [name, Number(kind)])), CellKind)
})

t.test('the reasons of refusals', async (t) => {
  const declared = /type RefusalReason =(.*?)\n\n/s.exec(read('src/base/model/errors.ts'))![1]!
  const reasons = [...declared.matchAll(/\| '([a-z-]+)'/g)].map(([, reason]) => reason!)
  const table = PROTOCOL.slice(PROTOCOL.indexOf('| reason |'), PROTOCOL.indexOf('Backoff:'))
  const shown = [...table.matchAll(/^\| `([a-z-]+)` \|/gm)].map(([, reason]) => reason!)
  t.ok(reasons.length > 5)
  t.same(shown.sort(), reasons.sort())
})

t.test('the types of Raft messages', async (t) => {
  const list = /const TYPES = \[(.*?)\]/s.exec(read('src/consensus/raft/message-codec.ts'))![1]!
  const types = [...list.matchAll(/'([a-z-]+)'/g)].map(([, type]) => type!)
  const section = PROTOCOL.slice(PROTOCOL.indexOf('## 10. Raft'), PROTOCOL.indexOf('## 11.'))
  const shown = [...section.matchAll(/^\| (\d+) \| ([a-z-]+) \|/gm)]
  t.same(
    shown.map(([, , name]) => name),
    types,
  )
  t.same(
    shown.map(([, number]) => Number(number)),
    types.map((_, position) => position),
  )
})

t.test('lists by position: refusals, change kinds, results', async (t) => {
  const words = (path: string, name: string) =>
    [
      ...new RegExp(`const ${name} = \\[(.*?)\\] as const`, 's')
        .exec(read(path))![1]!
        .matchAll(/^\s*'([a-z-]+)'/gm),
    ].map(([, word]) => word!)
  const refusals = [
    ...words('src/consensus/raft/refusals.ts', 'REQUEST_REFUSALS'),
    ...words('src/consensus/raft/refusals.ts', 'CHANGE_REFUSALS'),
  ]
  const flat = PROTOCOL.replace(/\s+/g, ' ')
  t.ok(flat.includes(refusals.join(', ')), refusals.join(', '))
  const results = words('src/consensus/kv/results.ts', 'COMMAND_REFUSALS')
  t.ok(flat.includes(results.join(', ')), results.join(', '))
})

t.test('the limits of the state machine', async (t) => {
  const limits = [...PROTOCOL.matchAll(/^\| `(max[A-Z]\w+)` \| (\d+) \|$/gm)]
  t.ok(limits.length > 10)
  for (const [, name, value] of limits)
    t.equal(Number(value), STATE_MACHINE_LIMITS[name as keyof typeof STATE_MACHINE_LIMITS], name!)
})

t.test('the constants have the values that the code gives them', async (t) => {
  const rows = [...PROTOCOL.matchAll(/^\| ([\w/-]+\.ts) \| (.+) \|$/gm)].flatMap(([, file, values]) =>
    [...values!.matchAll(/`([A-Z_]+)` (\d+)/g)].map(([, name, value]) => ({ name, value, file })),
  )
  t.ok(rows.length > 30)
  for (const { name, value, file } of rows) {
    const given = new RegExp(`const ${name}(?:: number)? = ([\\d_* x]+)$`, 'm').exec(read(`src/${file}`))
    if (!t.ok(given, `${name} in ${file}`)) continue
    const product = given![1]!
      .replaceAll('_', '')
      .split('*')
      .reduce((result, factor) => result * Number(factor), 1)
    t.equal(Number(value), product, name!)
  }
})

/** Byte strings in the vectors are { "hex": … }, large integers { "quantity": … }. */
function revive(value: unknown): WireValue {
  if (Array.isArray(value)) return value.map(revive)
  if (typeof value === 'object' && value !== null) return unhex((value as { hex: string }).hex)
  return value as WireValue
}

t.test('no list of vectors is empty', async (t) => {
  const { audits, cbor, deltas, frames, ledger, patience, positions, refused_cbor } = VECTORS
  const lists = { audits, cbor, deltas, frames, ledger, patience, answers: positions.answers, refused_cbor }
  for (const [name, { length }] of Object.entries(lists)) t.ok(length > 0, name)
})

t.test('vectors: CBOR', async (t) => {
  for (const { value, bytes } of VECTORS.cbor) {
    const tuple = revive(value) as WireTuple
    t.equal(hex(encodeMessage(tuple)), bytes)
    t.same(decodeTuple(unhex(bytes)), tuple)
  }
  for (const { bytes, why } of VECTORS.refused_cbor) t.throws(() => decodeTuple(unhex(bytes)), why)
})

t.test('vectors: hello and proof', async (t) => {
  const { hello, hello_bytes, secret, role, proof, message, ...binding } = VECTORS.hello
  const bytes = encodeHello(hello as Hello)
  t.equal(hex(bytes), hello_bytes)
  const given = {
    handshakeHash: unhex(binding.handshake_hash),
    initiatorPublicKey: unhex(binding.initiator_public_key),
    acceptorPublicKey: unhex(binding.acceptor_public_key),
  }
  const made = helloProof(unhex(secret), role as Role, given, bytes)
  t.equal(hex(made), proof)
  t.equal(hex(encodeHelloMessage({ kind: 'hello', hello: bytes, proof: made })), message)
})

t.test('vectors: frames', async (t) => {
  for (const { messages, frame } of VECTORS.frames) t.equal(hex(encodeFrame(messages.map(unhex))), frame)
})

const quantity = (value: number | string) => (typeof value === 'string' ? BigInt(value) : value)

interface CellVector {
  readonly kind: number
  readonly number: number
  readonly namespace: string
  readonly key: string
  readonly value?: unknown
  readonly deposited?: number | string
  readonly withdrawn?: number | string
  readonly compensated?: number | string
  readonly granted?: readonly (readonly [replica: string, amount: number | string])[]
}

function cellOf({ kind, number, namespace, key, value, ...totals }: CellVector): Cell {
  if (kind !== CellKind.counter) return { kind, number, namespace, key, value: revive(value) as ObjectValue }
  const { deposited = 0, withdrawn = 0, compensated = 0, granted = [] } = totals
  return {
    kind: CellKind.counter,
    number,
    namespace,
    key,
    value: {
      deposited: quantity(deposited),
      withdrawn: quantity(withdrawn),
      compensated: quantity(compensated),
      granted: granted.map(([replica, amount]) => [replica, quantity(amount)]),
    },
  }
}

t.test('vectors: deltas and checksums', async (t) => {
  for (const { delta: given, bytes, checksum } of VECTORS.deltas) {
    const delta: Delta = { ...given, cells: given.cells.map(cellOf) }
    t.equal(hex(encodeDelta(delta)), bytes)
    const partition = new Partition(delta.partition)
    partition.writeAs('other@1')
    t.equal(partition.merge(delta), 'applied')
    t.equal(partition.replica(delta.replica)!.checksum, checksum)
  }
})

t.test('vectors: the event of a folded replica', async (t) => {
  const [event, folded] = [CellKind.event, CellKind.foldedEvent].map((kind) => {
    const cells: CellVector[] = VECTORS.deltas.flatMap(({ delta }: { delta: Delta }) => delta.cells)
    return revive(cells.find((cell) => cell.kind === kind)!.value) as ObjectValue
  })
  const written = { writer: VECTORS.deltas[1].delta.replica, number: 5, value: event }
  t.same(foldedEventFromValue(folded!), written)
  t.same(foldedEventToValue(event!, written.writer, written.number), folded)
})

t.test('vectors: patience', async (t) => {
  const sent: string[] = []
  const peer = { link: { sendControl: (bytes: Uint8Array) => sent.push(hex(bytes)) } } as unknown as Peer
  const ports = { beat: { isBusy: () => true, flush: () => undefined }, uniform: () => 0 }
  const patience = new Patience(ports as never, new Map([['b', peer]]), { release: () => undefined } as never)
  const partition = new Partition('')
  partition.writeAs('a@1')
  patience.review(partition)
  patience.suspend()
  for (const { bytes, is_patient } of VECTORS.patience) {
    t.equal(sent.shift(), bytes)
    patience.onMessage(peer, decodeTuple(unhex(bytes)))
    t.equal(peer.isPatient, is_patient)
  }
})

t.test('vectors: passOn', async (t) => {
  for (const { bytes, waiter, writes } of nonEmpty<{ bytes: string; waiter: string | null; writes: never }>(
    VECTORS.pass_on,
  )) {
    const message = { waiter: waiter ?? undefined, writes }
    t.equal(hex(encodePassOn(message)), bytes)
    t.same(passOnFromTuple(decodeTuple(unhex(bytes))), message)
  }
})

t.test('vectors: audits', async (t) => {
  const [{ delta: given }] = VECTORS.deltas
  const partition = new Partition(given.partition)
  partition.writeAs('other@1')
  partition.merge({ ...given, cells: given.cells.map(cellOf) })
  const sessions = new AuditSessions({
    partitions: new Map([[partition.name, partition]]),
    unnumbered: () => [],
    undecided: () => [],
  })
  sessions.ask('asker', { id: 0, type: 'sums' }, 0)
  while (sessions.work(10));
  for (const [turn, { ask, ask_bytes, answer_bytes }] of VECTORS.audits.entries()) {
    t.equal(hex(encodeMessage(askToTuple(ask))), ask_bytes)
    t.same(askFromTuple(decodeTuple(unhex(ask_bytes))), ask)
    const answers = sessions.ask('asker', ask, 1000 * (turn + 1))
    while (sessions.work(10));
    const [answer] = answers[0]?.type === 'working' ? sessions.ask('asker', ask, 1000 * turn + 1500) : answers
    t.equal(answer && hex(encodeMessage(answerToTuple(answer))), answer_bytes, ask.type)
    if (answer) t.same(answerFromTuple(decodeTuple(unhex(answer_bytes))), answer)
  }
})

t.test('vectors: positions', async (t) => {
  const { request, request_bytes, answers } = VECTORS.positions
  t.equal(hex(encodeMessage(positionsRequestToTuple(request))), request_bytes)
  t.same(positionsRequestFromTuple(decodeTuple(unhex(request_bytes))), request)
  for (const { answer, bytes } of answers) {
    t.equal(hex(encodeMessage(positionsToTuple(answer))), bytes)
    t.same(positionsFromTuple(decodeTuple(unhex(bytes))), answer)
  }
})

t.test('vectors: ledger', async (t) => {
  for (const { entries, lines } of VECTORS.ledger) {
    const given = entries.map((entry: Record<string, unknown>) =>
      entry.type === 'gap' ? entry : { ...entry, code: undefined, amount: BigInt(entry.amount as string) },
    )
    t.equal(Buffer.from(encodeLines(given)).toString('utf8'), `${lines.join('\n')}\n`)
    t.same(
      lines.map((line: string) => decodeLine(Buffer.from(line))),
      given,
    )
  }
})
