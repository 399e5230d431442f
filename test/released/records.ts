import { join } from 'node:path'
import type { Test } from 'tap'
import type { MeshNode, SaveStore, SaveStores } from '../../src/index.js'
import type { RollbackRequest } from '../../src/node/rollback/rollbacks.js'
import { Bag, type Items } from '../saves/carrier.js'
import { until } from '../until.js'
import { type Build, importFrom } from './releases.js'
import { PATIENT, Servers } from './servers.js'

const DIAMOND = 'minecraft:diamond'

/** A release keeps the save in a file of its own, from which today's build carries it over into a folder. */
function storeOfSteve({ directory }: Servers, { library, name }: Build): ReturnType<SaveStores['of']> {
  const from = library.saveFile(join(directory, 'steve.json'))
  return name === 'today'
    ? library.folderSaves(join(directory, 'players')).of('steve', { from })
    : (from as never)
}

/** A debt in a save of the release is still owed, and is paid once. */
export async function checkDebts(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const logIn = async (build: Build) => {
    const node = await servers.start(build, 'hub', { found: true })
    await node.ready
    const visit = { node, bag: new Bag(), isCrashed: false }
    const session = await node.saves.open<Items>(
      { player: 'steve' },
      {
        ...storeOfSteve(servers, build),
        ...PATIENT,
        inventory: visit.bag,
        apply: (saved) => Object.assign(visit.bag.items, saved),
        snapshot() {
          if (visit.isCrashed) throw new Error('this server saves no more, as after a crash')
          return visit.bag.items
        },
      },
    )
    return Object.assign(visit, { session })
  }

  // Steve inserts diamonds that his save lacks, and somebody takes them before the crash.
  const first = await logIn(release)
  first.bag.items[DIAMOND] = 10
  first.isCrashed = true
  first.session.storage('vault').insert(DIAMOND, 10)
  await first.node.storage('vault').take(DIAMOND, 10, PATIENT)
  await servers.stop()
  t.equal((await logIn(release)).session.debts.length, 1)
  await servers.stop()

  const { bag, session } = await logIn(today)
  t.equal(session.debts.length, 1)
  bag.items[DIAMOND] = 25
  await session.save()
  await until(() => session.debts, { is: [] })
  await servers.stop()
  t.same((await logIn(today)).bag.items, { [DIAMOND]: 15 })
}

/** A rollback that the release has recorded is listed, is not applied twice, and can be undone. */
export async function checkRollback(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const start = async (build: Build) => {
    const node: MeshNode = await servers.start(build, 'hub', { found: true, ledger: {} })
    await node.ready
    type Module = typeof import('../../src/node/rollback/rollbacks.js')
    const { Rollbacks } = await importFrom<Module>(build.folder, 'node/rollback/rollbacks.js')
    const rollbacks = new Rollbacks(node)
    const vault = node.storage('vault')
    const quantityAfter = async (request: RollbackRequest) => {
      await (await rollbacks.draft(request, PATIENT)).run(PATIENT)
      return vault.quantity(DIAMOND)
    }
    return { rollbacks, vault, quantityAfter }
  }

  const old = await start(release)
  old.vault.deposit(DIAMOND, 100, { by: 'alex' })
  await old.vault.deposit(DIAMOND, 7, { by: 'steve' }).durable
  t.equal(await old.quantityAfter({ by: 'steve' }), 100n)
  await servers.stop()

  const { quantityAfter, rollbacks } = await start(today)
  const recorded = await rollbacks.list(PATIENT)
  t.equal(recorded.length, 1)
  t.equal(await quantityAfter({ by: 'steve' }), 100n)
  t.equal(await quantityAfter({ undo: recorded[0]!.id }), 107n)
}

/** The release stores a logout only after its store has returned. That save has the last move, which is not undone. */
export async function checkHeldLogout(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const store = { isDown: false, refused: 0 }
  const logIn = async (build: Build) => {
    const node = await servers.start(build, 'hub', { found: true })
    await node.ready
    const file: SaveStore<Items> = storeOfSteve(servers, build)
    const write: SaveStore<Items>['write'] = (...call) => {
      if (!store.isDown) return file.write(...call)
      store.refused++
      throw new build.library.SaveCallbackError('the store is down')
    }
    const bag = new Bag()
    const session = await node.saves.open<Items>(
      { player: 'steve' },
      {
        ...file,
        ...PATIENT,
        write,
        inventory: bag,
        apply: (saved) => Object.assign(bag.items, saved ?? { [DIAMOND]: 64 }),
        snapshot: () => bag.items,
      },
    )
    return { bag, session, vault: session.storage('vault') }
  }

  const old = await logIn(release)
  store.isDown = true
  old.vault.insert(DIAMOND, 10)
  const closed = old.session.close()
  await until(() => store.refused > 1)
  store.isDown = false
  await closed
  await servers.stop()

  const { bag, vault } = await logIn(today)
  t.strictSame([bag.items, vault.quantity(DIAMOND)], [{ [DIAMOND]: 54 }, 10n])
}
