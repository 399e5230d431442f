import { InvalidArgumentError } from '../../base/model/errors.js'
import { alterationOf, isNull, keepsAllDigits, mayBeEscaped, unescaped } from './altered-cells.js'
import type { RawRow } from './read-rows.js'
import { isProtected, unprotect } from './spreadsheet-text.js'

const LITERALLY = 'If it is meant as it is, pass --literal'

/** Undoes what is known to have happened to the cells of a file, and refuses those that may have been altered. */
export class CellReader {
  /** The first long number that ends in zeros, for as long as no other has shown that the file kept all digits. */
  private rounded: { readonly line: number; readonly name: string } | undefined
  private hasAllDigits = false

  /** `delimiter` is undefined for JSON lines, whose values have types and pass through no spreadsheet. */
  constructor(
    private readonly delimiter: string | undefined,
    private readonly options: { readonly escaped?: boolean; readonly literal?: boolean },
    private readonly hostedWorlds: readonly string[],
  ) {}

  /** @throws InvalidArgumentError */
  read(line: number, raw: RawRow): RawRow {
    if (this.delimiter === undefined) return raw
    const isShared = isNull(raw.world) && !this.hostedWorlds.includes(raw.world)
    const row = {
      storage: this.name('storage', raw.storage),
      item: this.name('item', raw.item),
      quantity: unprotect(raw.quantity),
      // An altered world needs no suspicion, because the server does not host it.
      world: isShared ? '' : unprotect(this.options.escaped ? unescaped(raw.world) : raw.world),
    }
    const isWhole = keepsAllDigits(raw.storage)
    if (isWhole) this.hasAllDigits = true
    else if (isWhole === false) this.rounded ??= { line, name: raw.storage }
    return row
  }

  /** Returns the problems that can be judged only once all rows have been read. */
  problemsOfFile(): { line: number; problem: string }[] {
    if (!this.rounded || this.hasAllDigits || this.options.literal) return []
    const { line, name } = this.rounded
    const cause =
      'ends in zeros like every long id in this file, so a spreadsheet has probably kept only 15 digits'
    return [{ line, problem: `the storage ${name} ${cause}: format the column as text. ${LITERALLY}` }]
  }

  private name(column: 'storage' | 'item', given: string): string {
    const { escaped, literal } = this.options
    const cell = escaped ? unescaped(given) : given
    if (literal || isProtected(cell)) return unprotect(cell)
    const shown = `the ${column} ${JSON.stringify(cell.slice(0, 60))}`
    const alteration = alterationOf(cell)
    if (alteration) throw new InvalidArgumentError(`${shown} ${alteration}. ${LITERALLY}`)
    // CSV with commas or semicolons has no escapes, whereas the clients' own formats use tabs or bars.
    if (!escaped && (this.delimiter === '\t' || this.delimiter === '|') && mayBeEscaped(cell))
      throw new InvalidArgumentError(
        `${shown} has backslashes, which \`mysql -e\` and \`psql \\copy\` double: pass --escaped to undo that. ${LITERALLY}`,
      )
    return cell
  }
}
