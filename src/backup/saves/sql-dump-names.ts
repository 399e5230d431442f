const QUOTED = '`(?:[^`]|``)+`'
const NAME = String.raw`(?:${QUOTED}|"(?:[^"]|"")+"|[\w$\x80-\xff]+)`
const GAP = String.raw`(?:[ \t\r\n]|/\*[^!](?:(?!\*/).)*\*/|(?:-- |#)[^\n]*\n)*`
const HEADER = /^-- Host: .*? {4}Database: (.+?)\r?$/
const CREATE = /^(\/\*!\d+ )?CREATE\b/
const OBJECT = new RegExp(
  String.raw` (TABLE|SEQUENCE|VIEW|TRIGGER|EVENT|PROCEDURE|FUNCTION|PACKAGE)\b${GAP}(?:IF NOT EXISTS )?(${NAME})`,
  'is',
)
const VIEW = /^\/\*!\d+ VIEW /

/** MariaDB dumps a trigger as it was typed. The trigger and its table always belong to the dumped database. */
const QUALIFIER = String.raw`(?:${NAME}${GAP}\.)?`
const TRIGGER_HEAD = new RegExp(
  String.raw`^(/\*!\d+ CREATE\*/ .*?/\*!\d+ ${GAP}trigger\b${GAP}(?:if\b${GAP}not\b${GAP}exists\b${GAP})?)${QUALIFIER}` +
    String.raw`(${GAP}${NAME}${GAP}\b(?:before|after)\b.*?\bon\b${GAP})${QUALIFIER}`,
  'is',
)

/** The server itself prints tables and views, with every name in backticks. This matches a string, or a name with all its parts. */
const TOKEN = new RegExp(String.raw`'(?:[^'\\]|\\.)*'|(${QUOTED})(?:\.(${QUOTED})(\.${QUOTED})?)?`, 'gs')
const BEFORE_SEQUENCE_OR_KEY = /\b(?:(?:next|last|set)val\(|REFERENCES )$/
const BEFORE_TABLE = /(?:\bfrom|join) \(*$/
const LOOK_BACK = 80

/**
 * Follows a dump of MariaDB or MySQL, and takes the name of the dumped database out of its definitions where that is
 * certainly right. It notes the objects that still have it, since those would reach into that database from any other.
 * Rows pass unchanged. All text is in Latin-1, as `SqlDumpLines` gives it.
 */
export class SqlDumpNames {
  private source: string | undefined
  private readonly qualifier: string
  private unfinished: string[] = []
  private object = ''
  private readonly objectNames = new Set<string>()
  /** For each object, the names that follow that of the database in it. */
  private readonly mentions = new Map<string, Set<string>>()

  /** Without `source`, the dump's header gives it. `target` is the database that gets the dump. */
  constructor(source: string | undefined, target: string) {
    this.source = source && Buffer.from(source).toString('latin1')
    this.qualifier = `\`${Buffer.from(target).toString('latin1').replaceAll('`', '``')}\``
  }

  get database(): string | undefined {
    return this.source && Buffer.from(this.source, 'latin1').toString()
  }

  /** The objects that still name the dumped database, such as `trigger audit`. */
  get bound(): string[] {
    // If a table has the name of its database, that name may also stand before a column.
    const mayBeTable = this.objectNames.has(this.source?.toLowerCase() ?? '')
    return [...this.mentions]
      .filter(([, names]) => !mayBeTable || [...names].some((name) => this.objectNames.has(name)))
      .map(([object]) => Buffer.from(object, 'latin1').toString())
  }

  /** Returns the text for a line, or undefined while it waits for the end of a definition. */
  rewrite(line: string, isInProgram: boolean): string | undefined {
    const isOpen = this.unfinished.length > 0
    if (!isOpen && !isInProgram && !VIEW.test(line)) {
      this.source ??= HEADER.exec(line)?.[1]
      if (CREATE.test(line)) this.enter(line)
      // Of the other lines, only the columns and keys of a table are indented.
      return line.startsWith('  ') ? this.inPrinted(line) : line
    }
    this.unfinished.push(line)
    const isView = VIEW.test(this.unfinished[0]!)
    const isLast = isView ? /\*\/;\r?$/.test(line) : !isInProgram || /;;\r?$/.test(line)
    if (!isLast) return undefined
    const text = this.unfinished.join('\n')
    this.unfinished = []
    if (!isView) return this.inProgram(text)
    this.enter(text)
    return this.inPrinted(text)
  }

  private enter(definition: string): void {
    const [, kind, name] = OBJECT.exec(definition) ?? []
    if (kind && name) {
      this.object = `${kind.toLowerCase()} ${unquoted(name)}`
      this.objectNames.add(unquoted(name).toLowerCase())
    }
  }

  /** The target's name takes the place of the source's, because a view may join tables of one name from two databases. */
  private inPrinted(text: string): string {
    return text.replace(TOKEN, (token, first?: string, second?: string, third?: string, at = 0) => {
      if (!first || !second || unquoted(first).toLowerCase() !== this.source?.toLowerCase()) return token
      const before = text.slice(Math.max(0, at - LOOK_BACK), at)
      const isDatabase =
        third !== undefined ||
        text[at + token.length] === '(' ||
        BEFORE_SEQUENCE_OR_KEY.test(before) ||
        (BEFORE_TABLE.test(before) && this.objectNames.has(unquoted(second).toLowerCase()))
      if (isDatabase && unquoted(first) === this.source) return this.qualifier + token.slice(first.length)
      if (isDatabase || BEFORE_TABLE.test(before)) this.mention(second)
      return token
    })
  }

  /** A body is the owner's own text, and is only searched. Its strings count too, since it may run them as statements. */
  private inProgram(statement: string): string {
    const text = statement.replace(TRIGGER_HEAD, (head, start: string, middle: string) =>
      head === start + middle ? head : `${start} ${middle} `,
    )
    const definition = /^(\/\*!\d+ )?CREATE\b.*/ms.exec(text)?.[0]
    if (definition) this.enter(definition)
    if (this.source === undefined) return text
    const source = this.source.replace(/[^\w\x80-\xff]/g, (sign) => (sign === '`' ? '`+' : `\\${sign}`))
    const mention = new RegExp(
      String.raw`(?<![\w$@.\x80-\xff])${source}["${'`'}]?${GAP}\.${GAP}(${NAME})?`,
      'gis',
    )
    for (const [, name = ''] of text.matchAll(mention)) this.mention(name)
    return text
  }

  private mention(name: string): void {
    const names = this.mentions.get(this.object) ?? new Set()
    this.mentions.set(this.object, names.add(unquoted(name).toLowerCase()))
  }
}

function unquoted(name: string): string {
  const quote = name[0]
  return quote === '`' || quote === '"' ? name.slice(1, -1).replaceAll(quote + quote, quote) : name
}
