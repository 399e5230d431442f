import { COUNTER_LIMIT, checkAmount, checkServerId } from '../../base/model/checks.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { INSPECT, inspected } from '../../base/util/inspection.js'
import { type CounterCell, type CounterCopy, EMPTY_COPY, mergeCopies, sumOf } from './counter-copy.js'
import { type CrdtCounterJson, copyFromBytes, copyFromJson, copyToJson } from './counter-json.js'

const NOTHING: CounterCell = { number: 0, deposits: 0n, withdrawals: 0n, passed: [], taken: [] }

/**
 * An immutable PN-counter (Shapiro et al. 2011). Each server has its own cell, which records what it deposited and
 * withdrew, so copies that diverged merge to the same result in any order and any number of times.
 *
 * Every change returns a new counter. One server must not change two copies concurrently, because only the later of
 * its writes survives a merge. `Storage.counter` returns the counter of an item.
 */
export class CrdtCounter {
  #copy: CounterCopy = EMPTY_COPY

  /** A counter to which nobody has added anything, as `new CrdtCounter()` makes it. */
  static zero(): CrdtCounter {
    return new CrdtCounter()
  }

  /** @internal */
  static of(copy: CounterCopy): CrdtCounter {
    const counter = new CrdtCounter()
    counter.#copy = copy
    return counter
  }

  /** All deposits less all withdrawals. It may be negative. */
  get value(): bigint {
    return sumOf(this.#copy)
  }

  /** Adds a positive amount in the name of a server. @throws InvalidArgumentError, also when the value would exceed 2^511 */
  deposit(serverId: string, amount: number | bigint): CrdtCounter {
    return this.#add(serverId, BigInt(checkAmount(amount)), 0n)
  }

  /** Subtracts a positive amount on behalf of a server, even if the value becomes negative. @throws as `deposit` */
  withdraw(serverId: string, amount: number | bigint): CrdtCounter {
    return this.#add(serverId, 0n, BigInt(checkAmount(amount)))
  }

  #add(serverId: string, deposited: bigint, withdrawn: bigint): CrdtCounter {
    const writer = checkServerId(serverId)
    const value = this.value + deposited - withdrawn
    if (value > COUNTER_LIMIT || value < -COUNTER_LIMIT)
      throw new InvalidArgumentError('counter: the value would be beyond 2^511')
    const { cells, seen, ended } = this.#copy
    const cell = cells.get(writer) ?? NOTHING
    const number = cell.number + 1
    const changed = {
      ...cell,
      number,
      deposits: cell.deposits + deposited,
      withdrawals: cell.withdrawals + withdrawn,
    }
    return CrdtCounter.of({
      cells: new Map(cells).set(writer, changed),
      seen: new Map(seen).set(writer, number),
      ended,
    })
  }

  /** Returns the join of both counters. The operation is commutative, associative and idempotent. */
  merge(other: CrdtCounter): CrdtCounter {
    return CrdtCounter.of(mergeCopies(this.#copy, other.#copy))
  }

  /** Whether both counters have the same state, which is stricter than having the same value. */
  equals(other: CrdtCounter): boolean {
    return JSON.stringify(this) === JSON.stringify(other)
  }

  /** For `JSON.stringify`. Quantities are decimal strings. */
  toJSON(): CrdtCounterJson {
    return copyToJson(this.#copy)
  }

  /** Reads what `toJSON` has given. @throws InvalidArgumentError */
  static fromJSON(json: unknown): CrdtCounter {
    return CrdtCounter.of(copyFromJson(json))
  }

  /** The JSON as UTF-8, for `setState` and files. Equal counters have equal bytes. */
  toBytes(): Uint8Array {
    return new TextEncoder().encode(JSON.stringify(this))
  }

  /** Reads what `toBytes` has given. @throws InvalidArgumentError */
  static fromBytes(bytes: Uint8Array): CrdtCounter {
    return CrdtCounter.of(copyFromBytes(bytes))
  }

  /** @internal */
  [INSPECT](_depth: number, options: unknown, inspect: (value: unknown, options: unknown) => string): string {
    return inspected(this, options, inspect)
  }
}
