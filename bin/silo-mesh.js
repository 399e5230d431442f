#!/usr/bin/env node
// Nothing is imported, and no syntax is new, before the version is known: an old Node gets a sentence, not a stack.
var found = process.versions.node.split('.').map(Number)
if (found[0] < 20 || (found[0] === 20 && found[1] < 19)) {
  console.error(
    // biome-ignore lint/style/useTemplate: an old Node does not know it
    'silo-mesh: needs Node.js 20.19 or later; this is ' + process.version + ' (' + process.execPath + ')',
  )
  process.exit(78)
}
import('../dist/bundle/cli/main.js').then((program) => program.main())
