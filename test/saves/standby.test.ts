import t from 'tap'
import { ConflictError, type SaveStore, type StoredSave } from '../../src/index.js'
import { recommendedNetwork } from './database.js'
import { DIAMOND, inVault } from './player.js'

/** A player has inserted 10 of 64 diamonds just after the database has lost its standby. Writes then show, and never answer, or fail. */
async function withoutStandby(timesOut = false) {
  const world = await recommendedNetwork()
  let visible: StoredSave<never> | undefined
  let replicated = visible
  let hasStandby = true
  const store: SaveStore<never> = {
    comparesAndSwaps: true,
    read: () => visible,
    async write(save, { replaces }) {
      if ((visible?.mark ?? null) !== replaces) throw new ConflictError('the save has been replaced')
      visible = save
      if (!hasStandby && timesOut) throw new Error('Query read timeout')
      if (!hasStandby) await new Promise(() => undefined)
      replicated = save
    },
  }
  const withoutTakeOver = { takeOverAfterMs: undefined, takeOverSilentAfterMs: undefined }
  const options = { ...store, ...withoutTakeOver, autosaveMs: undefined, callbackTimeoutMs: 2_000 }
  const first = await world.login(world.mine, 'steve', options)
  hasStandby = false
  first.vault.insert(DIAMOND, 10)
  const tryLogin = () => world.login(world.lobby, 'steve', options)
  const failOverAndCount = async () => {
    visible = replicated
    hasStandby = true
    await world.mesh.pass(5_000)
    const { diamonds } = await tryLogin()
    await world.mesh.pass(1_000)
    return [diamonds(), inVault(world.lobby)]
  }
  return { ...world, failOverAndCount, first, tryLogin }
}

for (const isImpatient of [false, true])
  t.test(
    `a logout outlasts a failover${isImpatient ? ', although a login has replaced it' : ''}`,
    async (t) => {
      await using world = await withoutStandby()
      const { failOverAndCount, first, mesh, tryLogin } = world
      await t.rejects(mesh.passUntil(first.session.close()), { code: 'SAVE_WRITE_STALLED' })
      if (isImpatient) await t.rejects(tryLogin(), { code: 'SAVE_WRITE_STALLED' })
      await mesh.pass(10_000)
      t.same(await failOverAndCount(), [54, 10])
    },
  )

t.test('a login has nothing undone back to a save that a failover then loses', async (t) => {
  await using world = await withoutStandby()
  const { failOverAndCount, first, mesh, start, tryLogin } = world
  await t.rejects(mesh.passUntil(first.session.save()), { code: 'SAVE_WRITE_STALLED' })
  mesh.crash('mine')
  await start('mine')
  await mesh.pass(5_000)
  for (let logins = 0; logins < 2; logins++) await t.rejects(tryLogin(), { code: 'SAVE_CALLBACK_FAILED' })
  t.same(await failOverAndCount(), [64, 0])
})

t.test("nor does it take a driver's own timeout for the proof of its fence", async (t) => {
  await using world = await withoutStandby(true)
  const { failOverAndCount, first, mesh, start, tryLogin } = world
  await t.rejects(mesh.passUntil(first.session.save()))
  mesh.crash('mine')
  await start('mine')
  await mesh.pass(5_000)
  for (let logins = 0; logins < 2; logins++) await t.rejects(tryLogin(), /Query read timeout/)
  t.same(await failOverAndCount(), [64, 0])
})
