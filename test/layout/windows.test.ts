import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ROOT } from '../project.js'

const read = (path: string) => readFileSync(join(ROOT, path), 'utf8')
const skip = spawnSync('git', ['--version']).error
  ? 'service missing: the program git is not installed'
  : false

t.test('a checkout with core.autocrlf changes no byte', { skip }, async (t) => {
  const files = { 'page.md': 'a\nb\n', script: '#!/bin/sh\n', 'journal.log': '\0\r\n\n' }
  const cwd = t.testdir({ ...files, '.gitattributes': read('.gitattributes') })
  // The variables of a git hook would lead to the project's own repository.
  const env = { PATH: process.env.PATH }
  for (const words of [['init'], ['add', '--force', '.'], ['checkout-index', '--all', '--prefix=copy/']])
    execFileSync('git', ['-c', 'core.autocrlf=true', ...words], { cwd, env, stdio: 'pipe' })
  for (const [name, text] of Object.entries(files))
    t.equal(readFileSync(join(cwd, 'copy', name), 'utf8'), text, name)
})

t.test('the first commands that a user types have no syntax that PowerShell rejects', async (t) => {
  for (const page of ['README.md', 'docs/operations/running.md']) {
    const lines = [...read(page).matchAll(/```sh\n(.*?)\n```/gs)].flatMap(([, block]) => block!.split('\n'))
    t.ok(lines.length > 0)
    t.same(
      lines.filter((line) => /<|&&|\|\||\\$|^\w+=|^export /.test(line.replace(/ +#.*/, ''))),
      [],
      page,
    )
  }
})
