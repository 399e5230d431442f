/** A small role-playing game, which is correct unless one of these mistakes is planted in it. */

import type { LoadedChunk, LoggedIn, ServerOptions } from '../../src/server.js'
import type { GameTest } from '../../src/testing.js'

export const MISTAKES = [
  'trade outside together',
  'forgotten partner',
  'cursor outside the state',
  'check, await, move',
  'lingering character',
  'older build',
  'import inside create',
  "name's spelling",
  'one-sided deposit',
  'refund after a failed save',
  'shared pouch',
  'chest in memory',
  'ignored onEnded',
  'repeated reward',
] as const

export type Mistake = (typeof MISTAKES)[number]
export type Counts = Record<string, number>
type Hero = { bag: Counts; cursor: Counts; pouch: Counts; isRewarded?: boolean }
type Chunk = { chest: Counts }
type User = LoggedIn<Hero> & { cursor?: Counts }
type App = { world: Set<User>; chest: Counts; rewarded: Set<string>; chunk?: LoadedChunk<Chunk> | undefined }

export const [COIN, ORE, SWORD, GEM] = ['game:coin', 'game:ore', 'game:sword', 'game:gem']

const has = (counts: Counts, item: string, amount: number) => (counts[item] ?? 0) >= amount

export function give(to: Counts, item: string, amount: number) {
  to[item] = Math.max(0, (to[item] ?? 0) + amount)
}

export function move(from: Counts, to: Counts, item: string, amount: number) {
  if (!has(from, item, amount)) return false
  give(from, item, -amount)
  give(to, item, amount)
  return true
}

export function plantedGame(mistake?: Mistake): GameTest<Hero, Chunk, App, void, User> {
  let commonPouch: Counts
  let imported: Set<string>
  const guildOf = (me: User) => me.session.storage('guild', { by: 'bag' })

  /** The newer build adds the pouch. */
  const build = (isOlder: boolean): ServerOptions<Hero, Chunk> => ({
    player: {
      create(name, node) {
        if (mistake === 'import inside create') {
          node.storage('guild').deposit(GEM, 50)
          imported.add(name)
        }
        return { bag: { [COIN]: 100, [ORE]: 5 }, cursor: {} } as Hero
      },
      revive(saved) {
        if (!isOlder) return { pouch: mistake === 'shared pouch' ? commonPouch : {}, ...saved }
        return mistake === 'older build'
          ? { bag: saved.bag, cursor: saved.cursor, isRewarded: saved.isRewarded }
          : saved
      },
      inventories: ({ bag, cursor, pouch }) => ({ bag, cursor, ...(!isOlder && { pouch }) }),
    },
    chunk: { create: () => ({ chest: {} }), inventories: (containers) => containers },
  })

  return {
    builds: [build(true), build(false)],
    settleMs: 4_000,
    shared() {
      commonPouch = {}
      imported = new Set()
    },
    boot({ server, serverId, sleep }) {
      const app: App = { world: new Set(), chest: {}, rewarded: new Set() }
      const load = (): Promise<unknown> =>
        server
          .loadChunk(`${serverId}/0,0`, { onEnded: loadLater })
          .then((chunk) => Object.assign(app, { chunk }), loadLater)
      const loadLater = () => {
        app.chunk = undefined
        return sleep(1_000).then(load)
      }
      void load()
      return app
    },
    // A character stays in the world for three seconds after its connection has ended.
    async logIn({ app, kick, made, name, pick, server, signal, sleep }) {
      const character = new AbortController()
      signal.onabort = () => sleep(3_000).then(() => character.abort())
      const me: User = await server.logIn(
        mistake === "name's spelling" ? pick([name, name, name.toUpperCase()]) : name,
        {
          signal: mistake === 'lingering character' ? signal : character.signal,
          onEnded() {
            if (mistake === 'ignored onEnded') return
            app.world.delete(me)
            kick()
          },
        },
      )
      if (imported.has(name)) made(me, { [GEM]: 50 }, { once: 'import' })
      character.signal.onabort = () => app.world.delete(me)
      app.world.add(me)
      return me
    },
    actions: {
      loot({ int, made, me }) {
        const amount = int(1, 5)
        give(me.state.bag, ORE, amount)
        made(me, { [ORE]: amount })
      },
      async craft({ made, me, sleep }) {
        if (!has(me.state.bag, ORE, 3)) return
        await sleep(100)
        if (mistake !== 'check, await, move' && !has(me.state.bag, ORE, 3)) return
        give(me.state.bag, ORE, -3)
        give(me.state.bag, SWORD, 1)
        made(me, { [ORE]: -3, [SWORD]: 1 })
      },
      reward({ app, made, me, name }) {
        if (mistake === 'repeated reward' ? app.rewarded.has(name) : me.state.isRewarded) return
        app.rewarded.add(name)
        me.state.isRewarded = true
        give(me.state.bag, COIN, 10)
        made(me, { [COIN]: 10 }, { once: 'welcome' })
      },
      deposit({ int, me, pick, server }) {
        const [item, amount] = [pick([COIN, ORE, SWORD]), int(1, 9)]
        if (mistake !== 'one-sided deposit') guildOf(me).insert(item, amount)
        else if (has(me.state.bag, item, amount)) {
          server.node.storage('guild').deposit(item, amount)
          give(me.state.bag, item, -amount)
        }
      },
      withdraw: ({ int, me, pick }) =>
        guildOf(me).take(pick([COIN, ORE, SWORD]), int(1, 20), { timeoutMs: 500 }),
      async trade({ int, me, other, server }) {
        const amount = int(1, 30)
        const pay = () => move(me.state.bag, other.state.bag, COIN, amount)
        if (mistake === 'trade outside together') pay()
        else if (server.together([me.session, other.session], pay))
          await me.session
            .save()
            .catch(() => mistake === 'refund after a failed save' && give(me.state.bag, COIN, amount))
      },
      rob({ app, int, me, pick, server }) {
        const victim = pick([...app.world].filter((each) => each !== me))
        const steal = () => move(victim.state.bag, me.state.bag, COIN, int(1, 30))
        // These two games skip the deal for a victim without a session, because it would be refused.
        const skipsDeal = mistake === 'lingering character' || mistake === 'ignored onEnded'
        if (skipsDeal && victim.session.signal.aborted) steal()
        else server.together([me.session, victim.session], steal)
      },
      chest({ app: { chest, chunk }, int, me, server }) {
        if (!chunk) return
        const sides = [me.state.bag, mistake === 'chest in memory' ? chest : chunk.state.chest]
        const [from, to] = int(0, 1) ? sides : sides.reverse()
        const sessions = mistake === 'forgotten partner' ? [me.session] : [me.session, chunk.session]
        server.together(sessions, () => move(from!, to!, COIN, int(1, 20)))
      },
      drag({ int, me }) {
        me.cursor ??= {}
        const { cursor } = mistake === 'cursor outside the state' ? (me as Required<User>) : me.state
        if (cursor[COIN]) move(cursor, me.state.pouch ?? me.state.bag, COIN, cursor[COIN]!)
        else move(me.state.bag, cursor, COIN, int(1, 20))
      },
    },
  }
}
