import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ROOT } from '../project.js'

/** They end with the command or the run that they belong to. */
const SHORT_LIVED = /^(simulation|virtual|testing|chaos|cli|terminal)\//
const COLLECTION =
  /(\*\/\n)?^ {2}(?:private |readonly |#)*(\w+)(?:: [^=\n]*)?\s*= (?:new (?:Map|Set|WeakMap|WeakValues)|Object\.create)\b/gm

t.test(
  'every collection that outlives a call has a comment, which gives its bound and what removes an entry',
  async (t) => {
    const collections = readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
      .map((name) => name.replaceAll('\\', '/'))
      .filter((source) => source.endsWith('.ts') && !SHORT_LIVED.test(source))
      .flatMap((source) =>
        [...readFileSync(join(ROOT, 'src', source), 'utf8').matchAll(COLLECTION)].map(
          ([, comment, field]) => ({
            name: `${source} ${field}`,
            hasComment: comment !== undefined,
          }),
        ),
      )
    t.ok(collections.length > 100, `${collections.length} collections`)
    t.same(
      collections.flatMap(({ hasComment, name }) => (hasComment ? [] : [name])),
      [],
    )
  },
)
