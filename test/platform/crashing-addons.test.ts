import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { requireLoadableAddons } from '../../src/platform/crashing-addons.js'
import { ROOT } from '../project.js'

const IS_NODE_20 = process.versions.node.startsWith('20.')

const packageOf = (name: string, version: string, needs: string[] = [], nested = {}) => ({
  'package.json': JSON.stringify({
    name,
    version,
    dependencies: Object.fromEntries(needs.map((each) => [each, '*'])),
  }),
  'index.js': '',
  node_modules: nested,
})

/** The game has an addon of its own, so the package that a link uses has got another copy. */
function checkOf(t: Test, addon: string, version: string): () => void {
  const root = t.testdir({
    node_modules: {
      [addon]: packageOf(addon, '9.0.0'),
      link: packageOf('link', '1.0.0', ['cipher', 'absent']),
      cipher: packageOf('cipher', '1.0.0', [addon, 'link'], { [addon]: packageOf(addon, version) }),
    },
  })
  return () => requireLoadableAddons(['link'], join(root, 'game.js'))
}

for (const [addon, works, crashes] of [
  ['sodium-native', '5.2.0', '5.3.0'],
  ['udx-native', '1.22.0', '1.22.3'],
] as const) {
  t.test(`only the copy of ${addon} that would be loaded counts`, async (t) => {
    const { dependencies } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
    t.equal(dependencies[addon].replace('~', ''), works, 'the advised version is the pinned one')
    t.doesNotThrow(checkOf(t, addon, works))
  })

  t.test(`${addon} ${crashes} is refused with the remedy, and only on Node.js 20`, async (t) => {
    const check = checkOf(t, addon, crashes)
    const message = `cipher would load ${addon} ${crashes}, which crashes Node.js 20. Use Node.js 22.12 or newer. Or add "overrides": {"cipher":{"${addon}":"${works}"}}`
    if (IS_NODE_20)
      t.throws(check, { code: 'CONFIG_INVALID', message: new RegExp(message.replace(/[{}]/g, '\\$&')) })
    else t.doesNotThrow(check)
  })
}
