import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { nonEmpty } from '../non-empty.js'
import { ROOT } from '../project.js'

/** Writes the tables again instead of comparing them: the commit then shows each new command. */
const UPDATE = process.env.UPDATE_TABLES === '1'

/** Compares the tables of a document, each between two comments, with the expected ones. */
export function holdTables(t: Test, document: string, tables: Readonly<Record<string, string>>): void {
  const path = join(ROOT, document)
  const given = readFileSync(path, 'utf8')
  let made = given
  for (const [name, text] of nonEmpty(Object.entries(tables))) {
    const place = new RegExp(`<!-- ${name} -->\n.*?<!-- end -->`, 's')
    t.match(given, place, `there is a place for ${name}`)
    made = made.replace(place, () => `<!-- ${name} -->\n${text}<!-- end -->`)
  }
  if (UPDATE) writeFileSync(path, made)
  else t.equal(given, made, document)
}

export function table(head: string[], rows: string[][]): string {
  const line = (cells: string[]) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |\n`
  return [head, head.map(() => '---'), ...rows].map(line).join('')
}

/** The first two sentences of a doc comment's first paragraph. An editor shows the rest. */
export function summaryOf(comment: string): string {
  const [paragraph] = comment.split(/\n\s*\n/)
  const sentences = paragraph!.replace(/\s+/g, ' ').split(/(?<=\.) (?=[A-Z`])/)
  return sentences.slice(0, 2).join(' ')
}
