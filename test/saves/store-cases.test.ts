/** Java runs the same cases. Each step is a word with at most one argument, and a new player has 64 diamonds. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { ConflictError, SaveCallbackError } from '../../src/base/model/errors.js'
import { nonEmpty } from '../non-empty.js'
import { carrierOnTwoServers, type Row } from './carrier.js'
import { DIAMOND, inVault } from './player.js'

const cases: { readonly name: string; readonly steps: readonly string[] }[] = JSON.parse(
  readFileSync(new URL('../../../integrations/store-cases.json', import.meta.url), 'utf8'),
)
const diamondsIn = (save: Row['stored']) => save?.state.state[DIAMOND] ?? 0

for (const { name, steps } of nonEmpty(cases))
  t.test(name, async (t) => {
    await using world = await carrierOnTwoServers()
    const { game, mesh, row } = world
    const delayed: (() => boolean)[] = []
    let mode = 'up'
    let failures = 0
    let backup: Row['stored']
    let player!: Awaited<ReturnType<typeof world.login>>
    let logout!: Promise<string>

    const away = () => new SaveCallbackError('the store is away on purpose')
    const logIn = () =>
      world.login(game, {
        comparesAndSwaps: true,
        takeOverAfterMs: 2_000,
        takeOverSilentAfterMs: 60_000,
        autosaveMs: 30_000,
        onSaveFailed: () => failures++,
        read() {
          if (mode === 'down') throw away()
          return row.stored as never
        },
        write(given, { replaces }) {
          const save = structuredClone(given) as unknown as Row['stored']
          const swap = () => {
            const isExpected = (row.stored?.mark ?? null) === replaces
            if (isExpected) row.stored = save!
            return isExpected
          }
          if (mode === 'delays') delayed.push(swap)
          if (mode === 'down' || mode === 'delays') throw away()
          if (mode === 'refuses-above-100' && diamondsIn(save) > 100) throw new Error('the save is too large')
          if (!swap()) throw new ConflictError('another save is stored')
          if (mode === 'loses-answers') throw away()
        },
      })
    const passUntil = async (isSo: () => boolean) => {
      for (let second = 0; second < 120 && !isSo(); second++) await mesh.pass(1_000)
      return isSo()
    }

    const actions: Record<string, (argument: string) => unknown> = {
      async 'log-in'(amount) {
        player = await logIn()
        t.equal(player.bag.items[DIAMOND] ?? 0, Number(amount))
      },
      refused: (code) => t.rejects(logIn(), { code }),
      store: (next) => (mode = next),
      hold: (amount) => (player.bag.items = { [DIAMOND]: Number(amount) }),
      insert: (amount) => t.equal(player.vault.insert(DIAMOND, Number(amount)).amount, BigInt(amount)),
      save: () => void player.session.save().catch(() => undefined),
      told: async () => t.ok(await passUntil(() => failures > 0), 'the game is told'),
      stored: async (amount) =>
        t.ok(await passUntil(() => diamondsIn(row.stored) === Number(amount)), `${amount} are stored`),
      arrive: () => delayed.splice(0).map((swap) => swap()),
      'log-out'() {
        logout = player.session.close().then(
          () => 'succeeds',
          () => 'fails',
        )
      },
      'logout-fails': async () => t.equal(await mesh.passUntil(logout), 'fails'),
      'logout-succeeds': async () => t.equal(await mesh.passUntil(logout), 'succeeds'),
      'back-up': () => (backup = row.stored),
      restore: () => (row.stored = backup!),
      vault: (amount) => t.equal(inVault(game), Number(amount)),
    }
    for (const step of steps) {
      const [word, argument = ''] = step.split(' ')
      await actions[word!]!(argument)
    }
  })
