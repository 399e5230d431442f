import { cp, mkdir, readdir, readFile, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Test } from 'tap'
import ts from 'typescript'
import { parse, visit } from '../layout/source.js'
import { ROOT } from '../project.js'
import { type Build, compile, run } from './releases.js'

/** The first may start its own program again. The second is a test file, which reports only when its process is idle. */
const ALONE = ['quickstart.ts', 'testing.ts']
/**
 * Outputs that have changed on purpose. This example stages a crash with `node.stop()`, which now saves its player, so
 * the same 64 diamonds are divided otherwise and nobody has to wait.
 */
const CORRECTED: Partial<Record<Build['name'], Record<string, readonly RegExp[]>>> = {
  '0.2.0': { 'saves.ts': [/^steve has 14 and the vault 50n$/m] },
}
/** This game serves its standard input until it is stopped, so it is only type-checked. */
const ENDLESS = 'game.ts'
const SEPARATOR = '--- next example ---'

/**
 * Type-checks a release's examples against today's package, runs them unchanged, and expects the output that the
 * release's own test expected.
 */
export async function checkExamples(t: Test, release: Build): Promise<void> {
  const application = `${release.folder}-application`
  await mkdir(join(application, 'node_modules'), { recursive: true })
  await symlink(ROOT, join(application, 'node_modules/silo-mesh'))
  for (const name of ['pg', 'mysql2', '@types'])
    await symlink(join(ROOT, 'node_modules', name), join(application, 'node_modules', name))
  await writeFile(join(application, 'package.json'), '{ "type": "module" }')
  await cp(join(release.folder, 'docs/examples'), join(application, 'examples'), { recursive: true })
  await compile(application, ['examples'], { declaration: false })

  const expected = { ...(await expectedOutput(release)), ...CORRECTED[release.name] }
  const names = (await readdir(join(application, 'examples'))).sort()
  t.same(names, Object.keys(expected).sort(), 'each example has its expected output')
  const shared = names.filter((name) => !ALONE.includes(name) && name !== ENDLESS)
  const batches = [shared, ...ALONE.filter((name) => names.includes(name)).map((name) => [name])]
  for (const batch of batches) {
    const outputs = await runInTurn(application, batch)
    for (const [at, name] of batch.entries()) {
      const output = outputs[at]!
      // The rows of `items()` have gained a field, which an example prints along with the others.
      const withoutAdditions = output.replaceAll(/, attainable: \d+n/g, '')
      for (const line of expected[name]!)
        t.ok(line.test(output) || line.test(withoutAdditions), `${name}: ${line}`, { output })
    }
  }
}

/** Runs examples in one process, because loading the package costs more than most of them, and returns each output. */
async function runInTurn(application: string, names: readonly string[]): Promise<string[]> {
  if (names.length === 1)
    return [await run(process.execPath, [`dist/examples/${names[0]!.replace(/ts$/, 'js')}`], application)]
  // Each has its own working directory, because `startServer` keeps its data there.
  for (const name of names) await mkdir(join(application, 'runs', name), { recursive: true })
  const steps = names.map(
    (name) => `process.chdir(${JSON.stringify(join(application, 'runs', name))})
      console.log('${SEPARATOR}')
      await import('./dist/examples/${name.replace(/ts$/, 'js')}')`,
  )
  await writeFile(join(application, 'main.js'), steps.join('\n'))
  return (await run(process.execPath, ['main.js'], application)).split(SEPARATOR).slice(1)
}

/** Evaluates the table `EXPECTED` in the release's test of its examples, which is a literal of regular expressions. */
async function expectedOutput({ folder }: Build): Promise<Record<string, readonly RegExp[]>> {
  const names = await readdir(join(folder, 'test'), { recursive: true })
  const name = names.find((each) => each.endsWith('examples.test.ts'))!
  let literal = '{}'
  visit(parse(name, await readFile(join(folder, 'test', name), 'utf8')).tree, (node) => {
    if (ts.isVariableDeclaration(node) && node.name.getText() === 'EXPECTED')
      literal = node.initializer!.getText()
  })
  return new Function(`return ${literal}`)()
}
