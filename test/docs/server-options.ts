/** Makes the tables of `startServer` from the comments of its types, which an editor shows too. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { SESSION_TUNING, type SessionTuning, tuningOf } from '../../src/server/description.js'
import { ROOT } from '../project.js'
import { summaryOf, table } from './tables.js'

const INTERFACES = ['src/server', 'src/saves'].flatMap((folder) =>
  readdirSync(join(ROOT, folder))
    .filter((name) => name.endsWith('.ts'))
    .map((name) =>
      ts.createSourceFile(name, readFileSync(join(ROOT, folder, name), 'utf8'), ts.ScriptTarget.Latest, true),
    )
    .flatMap(({ statements }) => statements.filter(ts.isInterfaceDeclaration)),
)

/** The members that an interface declares itself, or picks from another by name. */
function membersOf(type: string): ts.TypeElement[] {
  const { heritageClauses = [], members } = INTERFACES.find(({ name }) => name.text === type)!
  const picked = heritageClauses
    .flatMap(({ types }) => types.filter(({ expression }) => expression.getText() === 'Pick'))
    .flatMap(({ typeArguments }) => {
      const [from, names] = typeArguments!.map((each) => each.getText())
      return membersOf(from!.replace(/<.*/, '')).filter(({ name }) => names!.includes(`'${name!.getText()}'`))
    })
  return [...members, ...picked]
}

function meaningOf(member: ts.TypeElement): string {
  const comment = ts.getTextOfJSDocComment(ts.getJSDocCommentsAndTags(member).at(-1)?.comment)
  if (!comment) throw new Error(`${member.name!.getText()} has no comment`)
  return summaryOf(comment)
}

function tableOf(...types: string[]): string {
  const rows = types.flatMap(membersOf).map((member) => {
    const parameters = ts.isMethodSignature(member) && member.parameters.map(({ name }) => name.getText())
    const name = member.name!.getText() + (parameters ? `(${parameters.join(', ')})` : '')
    return [`\`${name}\`${member.questionToken ? '' : ', required'}`, meaningOf(member)]
  })
  return table(['option', 'meaning'], rows)
}

export function serverTables(): Record<string, string> {
  const sessionRows = (Object.keys(SESSION_TUNING) as (keyof SessionTuning)[]).map((option) => [
    `\`${option}\``,
    ...(['player', 'chunk'] as const).map((what) => String(tuningOf(what, {})[option] ?? '')),
    meaningOf(membersOf('SessionOptions').find(({ name }) => name!.getText() === option)!),
  ])
  return {
    server: tableOf('GameOptions', 'ServerOptions', 'NodeSettings'),
    description: tableOf('SaveDescription'),
    session: table(['option', 'players', 'chunks', 'meaning'], sessionRows),
    load: tableOf('LoadOptions'),
  }
}
