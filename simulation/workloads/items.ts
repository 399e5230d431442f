import { prepareItem } from '../../src/base/model/items/item-key.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { Run } from '../run/run.js'
import { perform } from './counters.js'
import { beginRenames, finishRenames, RENAMED_WITHIN_MS } from './renames.js'
import type { Workload } from './workload.js'

/** Share of the operations that are about an item which nobody has seen before. */
const NEW_SHARE = 0.2
/** Share of the deposits that name the item by its key, as who moves items between storages does. */
const KEY_SHARE = 0.3
const HUGE_SHARE = 0.02
const MOST_PAGES = 6
const HUGE_PAGES = 200
const PAGE_LENGTH = 900
const WRITTEN_BOOK = 'written_book'

/**
 * Items with long texts, which travel and are journalled apart from their cells: books, and boxes of books. Where there is
 * a strong group, the items that all servers know get other names meanwhile.
 */
export const items: Workload = {
  name: 'items',
  finishMs: RENAMED_WITHIN_MS,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-items')
    const { operationsPerSecond, safetyMs } = run.options
    const count = Math.ceil((operationsPerSecond * safetyMs) / 1000)
    const hasNames = run.options.founder !== undefined
    const known = run.items.map((_, number) => {
      const id = hasNames ? `sim:book_${number}` : WRITTEN_BOOK
      return book(random.fork(`known-${number}`), `known ${number}`, id)
    })
    for (const text of hasNames ? known : [])
      run.renamed.set(prepareItem(text).key, prepareItem(renamed(text)).key)
    for (let number = 0; number < count; number++) {
      const draw = random.fork(number)
      const text = draw.chance(NEW_SHARE) ? book(draw, `new ${number}`) : draw.pick(known)
      run.cluster.after(draw.uniform() * safetyMs, () => operate(run, draw, text))
    }
    run.plannedEvents += count
    beginRenames(run)
  },
  finish(run) {
    if (run.renamed.size > 0) finishRenames(run)
  },
}

function operate(run: Run, draw: SeededRandom, text: string): void {
  const server = draw.pick(run.cluster.servers)
  const place = draw.pick(run.places)
  if (!run.hosts(server.number, place)) return
  const kind = draw.chance(run.options.depositShare) ? 'deposit' : 'withdraw'
  const item = prepareItem(text).key
  const amount = BigInt(draw.integer(1, 64))
  const to = run.renamed.get(item)
  const isNew = to !== undefined && draw.chance(0.5)
  const given = draw.chance(KEY_SHARE) ? (isNew ? to : item) : isNew ? renamed(text) : text
  run.cluster.within(server, (node) =>
    perform(run, server, node, { kind, ...place, item, amount, given }, draw),
  )
}

function renamed(text: string): string {
  return text.replace('sim:book', 'sim:tome')
}

/** The text of a written book, as a game gives it. */
export function book(random: SeededRandom, title: string, id = WRITTEN_BOOK): string {
  const count = random.chance(HUGE_SHARE) ? HUGE_PAGES : random.integer(2, MOST_PAGES)
  const pages = Array.from(
    { length: count },
    (_, page) => `"${`${title}, page ${page}. `.padEnd(PAGE_LENGTH, 'x')}"`,
  )
  return `${id}[written_book_content={title:"${title}",author:"sim",pages:[${pages.join(',')}]}]`
}
