import { cp, readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import { isStoreIdentity } from '../../src/base/model/store-identity.js'
import { folderSaves } from '../../src/index.js'
import { identityOf, labelsOf, raceForIdentity } from './identity.js'

t.test('a folder gets one identity, which a copy keeps', async (t) => {
  const [folder, copy] = [join(t.testdir(), 'players'), join(t.testdirName, 'copy')]
  const [identity, ...others] = await raceForIdentity(() => folderSaves(folder))
  t.ok(isStoreIdentity(identity))
  t.same(others, [])
  t.same(await readdir(folder), ['silo-store'])
  await cp(folder, copy, { recursive: true })
  const stores = folderSaves(copy)
  t.equal(await identityOf(stores), identity)

  await writeFile(join(copy, 'silo-store'), `\ufeff${identity}\r\n`)
  t.equal(await identityOf(stores), identity, 'an editor has saved the file')
  await rm(join(copy, 'silo-store'))
  t.not(await identityOf(stores), identity, 'a running store sees the change')
  await writeFile(join(copy, 'silo-store'), 'my notes')
  t.equal(await identityOf(stores), undefined)
})

t.test('neither a tool nor a store with create: false makes a folder for its identity', async (t) => {
  const folder = join(t.testdir(), 'players')
  t.equal(await folderSaves(folder).of('steve').read(), undefined)
  await t.rejects(identityOf(folderSaves(folder, { create: false })), /does not exist/)
  t.same(await readdir(t.testdirName), [])
})

t.test('a former store is named only while it has the save', async (t) => {
  const [former, present] = [folderSaves(join(t.testdir(), 'old')), folderSaves(join(t.testdirName, 'new'))]
  const placesOf = async (id: string) =>
    (await labelsOf(present.of(id, { from: former.of(id) }))).map(({ place }) => place.slice(-3))
  await former.of('steve').write({ state: 1, mark: 'first' }, { replaces: null })
  t.same(await placesOf('steve'), ['old', 'new'])
  t.same(await placesOf('alex'), ['new'])
  await present
    .of('steve', { from: former.of('steve') })
    .write({ state: 2, mark: 'next' }, { replaces: 'first' })
  t.same(await placesOf('steve'), ['new'])
})
