import t, { type Test } from 'tap'
import { MAX_PARTED_BYTES } from '../../../src/base/codec/wire-value.js'
import { AMOUNT_LIMIT } from '../../../src/base/model/checks.js'
import type { ReplicaId } from '../../../src/base/model/identity.js'
import { DEFAULT_TUNING } from '../../../src/base/model/tuning.js'
import { encodeDelta } from '../../../src/state/codec/delta-encoder.js'
import { cellBytes } from '../../../src/state/codec/delta-size.js'
import { type Cell, CellKind, type CounterCell } from '../../../src/state/model/cell.js'
import {
  DELTA_BYTES,
  MAX_BATCH_CHANGES,
  MAX_BATCH_WRITES,
  MAX_CELL_KEY_LENGTH,
  MAX_COUNTER_BYTES,
  MAX_GRANTS,
  MAX_PASSES,
  MAX_SPAN_BYTES,
} from '../../../src/state/model/limits.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { nonEmpty } from '../../non-empty.js'

const WRITER = `${'s'.repeat(64)}@00000000000000000000000000000001` as ReplicaId
/** Three bytes a letter: the longest names there are. */
const STORAGE = '世'.repeat(85)
const itemOf = (number: number) => `mod:${'世'.repeat(1_010)}${number}`
const receiver = (number: number) => `${String(number).padStart(64, 'r')}@${'0'.repeat(31)}1` as ReplicaId
const HUGE = AMOUNT_LIMIT * AMOUNT_LIMIT - 1n

function writer(): Partition {
  const partition = new Partition('')
  partition.writeAs(WRITER)
  return partition
}

/** Each delta is a message, and another server takes them all; so does one that reads them off the state. */
function flush(t: Test, source: Partition, heard = new Partition('')): void {
  for (let next = source.prepareFlush(DELTA_BYTES); next; next = source.prepareFlush(DELTA_BYTES)) {
    for (const delta of nonEmpty(next.deltas)) {
      t.ok(encodeDelta(delta).length <= MAX_PARTED_BYTES)
      t.equal(heard.merge(delta), 'applied')
    }
    source.completeFlush(next)
  }
  t.equal(heard.replica(WRITER)?.checksum, source.ownReplica.checksum)
  const copy = new Partition('')
  for (let from = 0; from < source.ownReplica.known; from = copy.known(WRITER)) {
    const delta = source.deltaSince(WRITER, from, DELTA_BYTES)!
    t.ok(encodeDelta(delta).length <= MAX_PARTED_BYTES)
    const cut = delta.batches?.find(([first, last]) => first <= delta.to && delta.to < last)
    t.equal(cut, undefined, 'no delta ends inside a batch')
    t.equal(copy.merge(delta), 'applied')
    t.ok(copy.known(WRITER) > from)
  }
  t.equal(copy.replica(WRITER)?.checksum, source.ownReplica.checksum)
}

/** As many items that were passed to others, and as many that were taken. */
function passes(count: number, number: number) {
  const names = Array.from({ length: count }, (_, at) => ({ giver: receiver(at), number: number - at }))
  return { passed: names.map((name) => ({ ...name, receiver: receiver(9), amount: HUGE })), taken: names }
}

/** A server that has written these cells in an earlier run, and another one that holds them, too. */
function restarted(cells: readonly CounterCell[]) {
  const source = new Partition('')
  const heard = new Partition('')
  for (const [at, cell] of cells.entries()) {
    const before = { partition: '', replica: WRITER, from: at, to: at + 1, horizon: at + 1, repair: false }
    for (const partition of [source, heard]) partition.merge({ ...before, cells: [cell] })
  }
  source.writeAs(WRITER)
  const entries = cells.map((cell) => source.table.entryFor(cell))
  return { source, heard, entries }
}

t.test('the bound of a counter holds, and that of a batch follows from it', async (t) => {
  const granted = Array.from(
    { length: DEFAULT_TUNING.listedGrants.inMainCell },
    (_, number) => [receiver(number), HUGE] as const,
  )
  const number = Number.MAX_SAFE_INTEGER
  const value = {
    deposited: HUGE,
    withdrawn: HUGE,
    compensated: HUGE,
    granted,
    ...passes(MAX_PASSES, number),
  }
  const key = '世'.repeat(MAX_CELL_KEY_LENGTH - 11)
  const largest: Cell = { kind: 0, number, namespace: `${STORAGE}x`, key, value }
  const delta = { partition: '', replica: '', from: 1, to: number, horizon: number, repair: false }
  const bytes =
    encodeDelta({ ...delta, cells: [largest] }).length - encodeDelta({ ...delta, cells: [] }).length
  t.ok(bytes > 19_000 && bytes <= MAX_COUNTER_BYTES, `${bytes} bytes`)
  t.ok(MAX_BATCH_WRITES * MAX_COUNTER_BYTES + 64 * 1024 < MAX_SPAN_BYTES)
})

t.test('batches of the longest names, with shared items, arrive whole', async (t) => {
  const source = writer()
  const storage = source.table.namespace(CellKind.counter, STORAGE)
  const entry = (number: number) => source.table.entry(storage, itemOf(number))
  for (let number = 500; number < 515; number++) source.own.deposit(entry(number), 1)
  const size = MAX_BATCH_CHANGES
  for (const first of [0, size - 1, 400])
    source.own.batch(Array.from({ length: size }, (_, at) => ({ entry: entry(first + at), deposited: 1 })))
  flush(t, source)
})

t.test('a batch of items that were lent to many servers arrives whole', async (t) => {
  const source = writer()
  const storage = source.table.namespace(CellKind.counter, STORAGE)
  const entries = Array.from({ length: MAX_BATCH_CHANGES }, (_, number) =>
    source.table.entry(storage, itemOf(number)),
  )
  const heard = new Partition('')
  for (const entry of entries) {
    source.own.deposit(entry, 1_000_000)
    for (let server = 0; server < DEFAULT_TUNING.listedGrants.inMainCell; server++)
      source.own.grant(entry, receiver(server), 1_000)
  }
  flush(t, source, heard)
  const change = entries.map((entry) => ({ entry, deposited: 1 }))
  source.own.batch(change)
  flush(t, source, heard)
  // More lending, before and after the batch in one flush: the lists move to pages.
  const lend = (server: number) => {
    for (const entry of entries) source.own.grant(entry, receiver(server), 1)
  }
  lend(100)
  source.own.batch(change)
  lend(101)
  source.own.batch(change)
  flush(t, source, heard)
  t.equal(source.own.grantedTotal(entries[7]!, receiver(101)), 1)
  t.equal(source.table.total(entries[7]!), 1_000_003)
})

t.test('a cell with the passes of many former replicas lists no grants in a batch', async (t) => {
  const granted = Array.from(
    { length: DEFAULT_TUNING.listedGrants.inMainCell },
    (_, at) => [receiver(at), HUGE] as const,
  )
  const many = passes(DEFAULT_TUNING.listedGrants.inMainCell / 2, 1_000)
  const cells = Array.from({ length: MAX_BATCH_CHANGES }, (_, at): CounterCell => {
    const value = { deposited: HUGE, withdrawn: 1, compensated: HUGE, granted, ...many }
    return { kind: 0, number: at + 1, namespace: STORAGE, key: itemOf(at), value }
  })
  const { source, heard, entries } = restarted(cells)
  source.own.batch(entries.map((entry) => ({ entry, withdrawn: 1 })))
  flush(t, source, heard)
  const cell = source.table.export(source.table.findCell(entries[0]!, source.ownReplica.index))
  t.match(cell, { value: { granted: [], passed: many.passed } })
  t.ok(cellBytes(cell) <= MAX_COUNTER_BYTES, `${cellBytes(cell)} bytes`)
  t.equal(source.own.grantedTotal(entries[0]!, receiver(1)), HUGE)
})

t.test('lists of a version without pages move to pages before a batch', async (t) => {
  const granted = Array.from({ length: MAX_GRANTS }, (_, number) => [receiver(number), 1] as const)
  const cells = Array.from({ length: MAX_BATCH_CHANGES }, (_, at): CounterCell => {
    const value = { deposited: 10_000, withdrawn: 0, compensated: 0, granted }
    return { kind: 0, number: at + 1, namespace: STORAGE, key: itemOf(at), value }
  })
  const { source, heard, entries } = restarted(cells)
  source.own.batch(entries.map((entry) => ({ entry, withdrawn: 1 })))
  t.equal(source.own.rights(entries[0]!), 10_000 - MAX_GRANTS - 1)
  flush(t, source, heard)
  t.equal(source.own.rights(entries[0]!), 10_000 - MAX_GRANTS - 1)
  t.equal(source.own.grantedTotal(entries[0]!, receiver(1_000)), 1)
})
