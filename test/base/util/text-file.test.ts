import { join } from 'node:path'
import t from 'tap'
import { readTextFile } from '../../../src/base/util/text-file.js'
import { createRealDisk } from '../../../src/platform/real-disk.js'

t.test('a file with a password reads the same however an editor has saved it', async (t) => {
  const utf16 = () => Buffer.from('\ufeffsésame€', 'utf16le')
  const files = { plain: 'sésame€', marked: '\ufeffsésame€', little: utf16(), big: utf16().swap16() }
  const directory = t.testdir(files)
  for (const name of Object.keys(files))
    t.equal(await readTextFile(createRealDisk(), join(directory, name), 100), 'sésame€', name)
})
