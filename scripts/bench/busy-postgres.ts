/** The game of `bench busy` on PostgreSQL alone, as a game would write it without silo-mesh. */
import { setTimeout as sleep } from 'node:timers/promises'
import type pg from 'pg'
import { onAbort } from '../../src/base/util/abort.js'
import {
  baseOf,
  type Contender,
  type Counts,
  HOPPERS_A_CHUNK,
  type Hoppers,
  hopperKitOf,
  KINDS,
  type Move,
  type Player,
  type Size,
  STACK,
  stockOf,
} from './busy-game.js'
import { plainItem, range } from './core-game.js'

export const PEER_METHOD =
  'BEGIN, two prepared statements and COMMIT for each move, and once a second for all hoppers; one prepared statement for each deal; windows are read again once a second'

/** Applies changes as far as the storages allow, and returns what they were, in order. */
const MOVE = {
  name: 'move',
  text: `with due as (
      select place, id, item, greatest(change, -amount) as change
      from unnest($1::text[], $2::text[], $3::int[]) with ordinality as asked(id, item, change, place)
      join storages using (id, item) for update of storages),
    done as (update storages set amount = amount + change from due where (storages.id, storages.item) = (due.id, due.item))
    select change from due order by place`,
}
const SAVE = {
  name: 'save',
  text: 'update states set state = saved.state from unnest($1::text[], $2::text[]) as saved(id, state) where states.id = saved.id',
}
const LOAD = {
  name: 'load',
  text: 'insert into states values ($1, $2) on conflict (id) do update set state = states.state returning state',
}
const WINDOWS = {
  name: 'windows',
  text: 'select id, item, amount from storages where id = any($1) and amount > 0',
}

export async function createTables(pool: pg.Pool, size: Size): Promise<void> {
  await pool.query(`create table states (id text primary key, state text not null);
    create table storages (id text, item text, amount int not null check (amount >= 0), primary key (id, item))`)
  const stock = stockOf(size)
  await pool.query(
    'insert into storages select id, item, amount from unnest($1::text[], $2::int[]) as stock(id, amount), unnest($3::text[]) as item',
    [stock.map(([storage]) => storage), stock.map(([, amount]) => amount), range(KINDS).map(plainItem)],
  )
  await pool.query('analyze')
}

export class PostgresContender implements Contender {
  private readonly windows = new Set<{ readonly storage: string }>()
  /** A player's next click waits for the `previous` one, since each writes the whole inventory. */
  private readonly players = new Map<string, { readonly items: Counts; previous: Promise<unknown> }>()
  private isPolling = false

  constructor(
    private readonly pool: pg.Pool,
    private readonly server: string,
    private readonly size: Size,
  ) {}

  async logIn(player: string, kit: Counts): Promise<Player> {
    const items = await this.load(player, kit)
    const own = { items, previous: Promise.resolve() }
    this.players.set(player, own)
    const move = async ({ amount, item, storage }: Move, onSaved: () => void) => {
      const before = items[item]!
      await this.transact([{ storage, item, amount: Math.min(amount, before) }], ([change]) => {
        items[item]! -= change!
        return [[player, items]]
      })
      if (items[item] !== before) onSaved()
    }
    return {
      name: player,
      move(wish, onSaved) {
        own.previous = own.previous.then(() => move(wish, onSaved))
        return own.previous
      },
      openWindow: (storage, { signal }) => this.openWindow(storage, signal),
      logOut: () => own.previous,
    }
  }

  deal(names: readonly string[], trade: (items: readonly Counts[]) => void): Promise<unknown> {
    const players = names.map((name) => this.players.get(name)!)
    const stored = Promise.all(players.map(({ previous }) => previous)).then(() => {
      trade(players.map(({ items }) => items))
      return this.pool.query({ ...SAVE, values: [names, players.map(({ items }) => JSON.stringify(items))] })
    })
    for (const player of players) player.previous = stored
    return stored
  }

  async loadChunks(rate: number): Promise<Hoppers> {
    const idOf = (chunk: number) => `${this.server}/${chunk}`
    const slots: Counts[][] = []
    for (const chunk of range(this.size.chunks))
      slots.push(await this.load(idOf(chunk), range(HOPPERS_A_CHUNK).map(hopperKitOf)))
    const pairs = slots.flatMap((hoppers, chunk) =>
      range(HOPPERS_A_CHUNK / 4).map((pair) => ({
        storage: baseOf(this.server, chunk),
        item: plainItem(4 * pair),
        input: hoppers[4 * pair]!,
        output: hoppers[4 * pair + 1]!,
      })),
    )
    let [moved, isLoaded] = [0, true]
    const batch = () => {
      const offers = pairs.map(({ input, item }) => Math.min(rate, input[item] ?? 0))
      const moves = pairs.map(({ item, output, storage }, at) => ({
        storage,
        item,
        amount: offers[at]! - Math.min(rate, STACK - (output[item] ?? 0)),
      }))
      return this.transact(moves, (changes) => {
        for (const [at, { input, item, output }] of pairs.entries()) {
          const received = offers[at]! - changes[at]!
          input[item] = (input[item] ?? 0) - offers[at]!
          output[item] = (output[item] ?? 0) + received
          moved += offers[at]! + received
        }
        return slots.map((hoppers, chunk) => [idOf(chunk), hoppers])
      })
    }
    const running = (async () => {
      while (isLoaded) await Promise.all([batch(), sleep(1_000)])
    })()
    return {
      slots,
      moved: () => moved,
      // Every batch saves all chunks.
      autosave: () => Promise.resolve(),
      unload() {
        isLoaded = false
        return running
      },
    }
  }

  private async load<State>(id: string, initial: State): Promise<State> {
    const { rows } = await this.pool.query({ ...LOAD, values: [id, JSON.stringify(initial)] })
    return JSON.parse(rows[0].state)
  }

  /** `book` changes the game's side by what the storages have allowed, and returns the states to save. */
  private async transact(
    moves: readonly Move[],
    book: (changes: number[]) => [id: string, state: unknown][],
  ): Promise<void> {
    const client = await this.pool.connect()
    try {
      await client.query('begin')
      const values = [
        moves.map(({ storage }) => storage),
        moves.map(({ item }) => item),
        moves.map(({ amount }) => amount),
      ]
      const { rows } = await client.query<{ change: number }>({ ...MOVE, values })
      const states = book(rows.map(({ change }) => change))
      await client.query({
        ...SAVE,
        values: [states.map(([id]) => id), states.map(([, state]) => JSON.stringify(state))],
      })
      await client.query('commit')
    } finally {
      client.release()
    }
  }

  private async openWindow(storage: string, signal: AbortSignal): Promise<void> {
    const window = { storage }
    this.windows.add(window)
    onAbort(signal, () => this.windows.delete(window))
    if (!this.isPolling) void this.poll()
    await this.draw([storage])
  }

  private async poll(): Promise<void> {
    this.isPolling = true
    for (await sleep(1_000); this.windows.size > 0; await sleep(1_000))
      await this.draw([...this.windows].map(({ storage }) => storage))
    this.isPolling = false
  }

  private async draw(storages: readonly string[]): Promise<void> {
    await this.pool.query({ ...WINDOWS, values: [storages] })
  }
}
