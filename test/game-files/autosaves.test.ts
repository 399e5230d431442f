import t, { type Test } from 'tap'
import type { SavedState, StateResolver } from '../../src/game-files/saved-state.js'
import {
  SyncAwarePersistence,
  type SyncAwarePersistenceOptions,
} from '../../src/game-files/sync-aware-persistence.js'
import { VirtualServers } from '../node/provider/virtual-servers.js'

type Titles = Record<string, string>
type Provider = SyncAwarePersistenceOptions<Titles>['provider']

const union: StateResolver<Titles> = { resolve: (local, remote) => ({ ...remote, ...local }) }

function gameOn(
  provider: Provider,
  serverId: string,
  more: Partial<SyncAwarePersistenceOptions<Titles>> = {},
) {
  const disk = { file: undefined as SavedState<Titles> | undefined, whileWriting: (): void => undefined }
  const persistence = new SyncAwarePersistence<Titles>({
    provider,
    serverId,
    key: 'titles',
    local: {
      load: async () => disk.file,
      async save(saved) {
        disk.whileWriting()
        disk.file = structuredClone(saved)
      },
    },
    codec: {
      encode: (titles) => Buffer.from(JSON.stringify(Object.entries(titles).sort())),
      decode: (bytes) => Object.fromEntries(JSON.parse(Buffer.from(bytes).toString())),
    },
    resolver: union,
    ...more,
  })
  return { disk, persistence }
}

/** The lobby's next save finds a change of the mine. */
async function behindTheMine(t: Test, resolver = union) {
  const servers = new VirtualServers(t)
  const provider = await servers.start('lobby')
  const lobby = gameOn(provider, 'lobby', { resolver })
  const mine = gameOn(await servers.start('mine'), 'mine')
  const spread = async <Result>(call: Promise<Result>) => {
    const result = await servers.until(call)
    await servers.time.pass(2_000)
    return result
  }
  await spread(lobby.persistence.save({ old: 'Old' }))
  await spread(mine.persistence.load())
  await spread(mine.persistence.save({ old: 'Old', ores: 'Ores' }))
  return { lobby, mine, provider, spread }
}

for (const style of ['in place', 'by replacing the state'] as const)
  t.test(`edits that are made ${style} during a save reach its result and all servers`, async (t) => {
    const { lobby, mine, spread } = await behindTheMine(t)
    let titles: Titles = { old: 'Old', brief: 'Brief' }
    lobby.disk.whileWriting = () => {
      if (style !== 'in place') titles = { ...titles }
      titles.late = 'Late'
      delete titles.brief
    }
    const options = style === 'in place' ? {} : { current: () => titles }
    const { state } = await spread(lobby.persistence.save(titles, options))
    t.strictSame(state, { old: 'Old', ores: 'Ores', late: 'Late' })
    await spread(lobby.persistence.save(state!))
    t.strictSame((await spread(mine.persistence.load())).state, state)
  })

const BROKEN_CURRENTS: Record<string, [() => unknown, RegExp]> = {
  throws: [() => JSON.parse('busy'), /busy/],
  'returns nothing': [() => undefined, /has returned undefined/],
  'returns a promise': [async () => ({}), /has returned a promise/],
}

for (const [fault, [current, message]] of Object.entries(BROKEN_CURRENTS))
  for (const earlier of ['nothing', 'save', 'load'] as const)
    t.test(
      `a current that ${fault} once, behind ${earlier}, deletes no edit of another server`,
      async (t) => {
        const { lobby, mine, spread } = await behindTheMine(t)
        const { persistence } = lobby
        const titles = { old: 'Old', own: 'Own' }
        const calls = [
          ...(earlier === 'nothing' ? [] : [persistence[earlier](titles)]),
          persistence.save(titles, { current: current as () => Titles }),
        ]
        await spread(Promise.all(calls.map((call) => t.rejects(call, message))))
        const { state } = await spread(persistence.save(titles))
        t.strictSame(state, { ...titles, ores: 'Ores' })
        t.strictSame((await spread(mine.persistence.load())).state, state)
      },
    )

t.test('a file holds what its version stands for, however late the host reads the state', async (t) => {
  const servers = new VirtualServers(t)
  const { disk, persistence } = gameOn(await servers.start('lobby'), 'lobby')
  const titles: Titles = { old: 'Old' }
  disk.whileWriting = () => Object.assign(titles, { late: 'Late' })
  t.equal((await servers.until(persistence.save(titles))).state, titles)
  t.strictSame(disk.file?.state, { old: 'Old' })
})

t.test('an edit survives whichever step after the last write it is made in', async (t) => {
  const { lobby, provider, spread } = await behindTheMine(t)
  let titles: Titles = { old: 'Old' }
  let edits = 0
  const editOnAndOn = async () => {
    for (let step = 0; step < 50; step++) {
      titles[`edit-${edits++}`] = 'Edit'
      await Promise.resolve()
    }
  }
  const setState = provider.setState.bind(provider)
  provider.setState = (...values) => setState(...values).then(() => void editOnAndOn())
  await spread(lobby.persistence.save(titles).then(({ state }) => (titles = state!)))
  t.equal(Object.keys(titles).length, edits + 2)
})

t.test('a late edit that needs a person stays, and the next save reports the conflict', async (t) => {
  const { lobby, spread } = await behindTheMine(t, { ...union, requiresManualResolution: () => true })
  const titles: Titles = { old: 'Old' }
  lobby.disk.whileWriting = () => Object.assign(titles, { late: 'Late' })
  t.equal((await spread(lobby.persistence.save(titles))).state, titles)
  const { conflicts, state } = await spread(lobby.persistence.save(titles))
  t.strictSame(state, { old: 'Old', late: 'Late' })
  t.same(
    conflicts.map(({ remote }) => remote),
    [{ old: 'Old', ores: 'Ores' }],
  )
})

t.test('no write of the file waits for a server that the default level needs', async (t) => {
  const servers = new VirtualServers(t)
  const provider = await servers.start('lobby', { defaultConsistency: 'STRONG' })
  await servers.start('mine')
  const { disk, persistence } = gameOn(provider, 'lobby', { timeoutMs: 30_000 })
  await servers.until(persistence.load())
  servers.cutFirst()
  const saves = []
  for (const vault of ['First', 'Second']) {
    saves.push(persistence.save({ vault }))
    await servers.time.pass(500)
    t.same(disk.file?.state, { vault })
  }
  const [first, second] = await servers.until(Promise.all(saves))
  t.same(first!.problems, [])
  t.match(second!.problems, [{ code: 'LEVEL_NOT_REACHED' }], 'the last call still waits for the level')
})

t.test(
  'unchanged autosaves rarely send the state, whose copy lasts its time from each of them',
  async (t) => {
    const servers = new VirtualServers(t)
    const provider = await servers.start('lobby')
    let sent = 0
    const counting: Provider = {
      getState: (key, options) => provider.getState(key, options),
      setState(key, value, options) {
        if ((value?.length ?? 0) > 10_000) sent++
        return provider.setState(key, value, options)
      },
    }
    const timeToLiveMs = 160_000
    const { persistence } = gameOn(counting, 'lobby', { timeToLiveMs })
    const titles = { vault: 'x'.repeat(20_000) }
    await servers.time.pass(10_000)
    for (let save = 0; save < 40; save++) {
      await servers.time.pass(1_000)
      await servers.until(persistence.save(titles))
    }
    t.equal(sent, 4, 'once in a sixteenth of its time to live')
    await servers.time.pass(timeToLiveMs - 500)
    t.same(
      (await servers.until(gameOn(provider, 'other', { timeToLiveMs }).persistence.load())).state,
      titles,
    )
  },
)
