import t, { type Test } from 'tap'
import { GameCallbacks } from '../../../src/saves/session/game-callbacks.js'
import { SHARED_URL as MARIADB_URL, withoutMaria } from '../../backends/sql/mariadb-server.js'
import { SHARED_URL, withoutPostgres } from '../../backends/sql/postgres-server.js'
import { DESCRIPTION, query, site } from './servers.js'

type Bag = ReturnType<typeof DESCRIPTION.create>
type Row = { state: string; mark: string }

const REFUSAL_OF_POSTGRES = [
  `create function refuse() returns trigger language plpgsql as $$ begin
    if current_query() like '%silo_claimed%' then raise internal_error; end if; return new; end $$`,
  'create trigger refuse before update on player_saves for each row execute function refuse()',
]
/** The claim is an INSERT, which has no value for this column. */
const REFUSAL_OF_MARIADB = ['alter table player_saves add rank_of_player int not null']

/** Two servers that have admitted their store, and know the last logout of ann, which was on the lobby. */
async function afterLogout(t: Test, server: string, versionOfLobby = 0) {
  const { database, start } = site(t)
  const url = await database(server)
  const game = { revive: (saved: Bag) => saved }
  const player = { ...DESCRIPTION, revive: (saved: Bag) => game.revive(saved) }
  const lobby = await start('lobby', { saves: url, player: { ...player, version: versionOfLobby } })
  const mine = await start('mine', { saves: url, player, peers: [lobby.node.address!] })
  const row = async (): Promise<Row> => {
    const [{ mark, state }] = (await query(url, "select * from player_saves where id = 'ann'")) as [Row]
    return { state: String(state), mark: String(mark) }
  }
  const put = ({ mark, state }: Row) =>
    query(url, `update player_saves set mark = '${mark}', state = '${state}' where id = 'ann'`)
  const visit = async (where: typeof lobby) => {
    await (await where.logIn('ann')).session.close()
    // The logout reaches the other server ahead of this write.
    await where.node.storage('later').deposit('gem', 1).reached('STRONG')
  }
  await visit(mine)
  await visit(lobby)
  return { game, lobby, mine, put, row, url, visit }
}

async function check(t: Test, server: string) {
  await t.test('replaces only the mark, loads what an admin has edited, and loses no move', async (t) => {
    const { mine, put, row } = await afterLogout(t, server)
    const before = await row()
    const edited = before.state.replace('gem":64', 'gem":50')
    await put({ ...before, state: edited })
    const { session, state } = await mine.logIn('ann')
    t.same(state.bag, { 'minecraft:gem': 50 })
    t.match(await row(), { state: edited, mark: /:open:.*:mine:/ })
    session.storage('vault').insert('gem', 8)
    await session.close()
    t.match(await row(), { mark: /:closed:/, state: /"minecraft:gem":42/ })
    t.same(mine.node.saves.unreconciled(), [])
  })

  await t.test('is given back if the game refuses the state, and saved if it changes it', async (t) => {
    const { game, mine, row } = await afterLogout(t, server)
    const before = await row()
    game.revive = () => {
      throw new Error('banned')
    }
    await t.rejects(mine.logIn('ann'), /banned/)
    t.same([await row(), mine.node.saves.unreconciled()], [before, []])
    game.revive = () => ({ bag: { 'minecraft:gem': 65 } })
    await mine.logIn('ann')
    t.match((await row()).state, /"minecraft:gem":65/)
  })

  await t.test('leaves an outdated copy and another store as they are', async (t) => {
    const { lobby, mine, put, row, url, visit } = await afterLogout(t, server)
    const old = await row()
    // Without a deal, the loss of these saves would pass for a failover.
    const dealers = [(await mine.logIn('ann')).session, (await mine.logIn('bob')).session]
    mine.together(dealers, () => undefined)
    await Promise.all(dealers.map((session) => session.close()))
    await visit(mine)
    const newest = await row()
    await put(old)
    for (const each of [mine, lobby]) await t.rejects(each.logIn('ann'), { code: 'SAVE_UNVERIFIABLE' })
    t.same(await row(), old)

    await put(newest)
    const other = '11111111-1111-4111-8111-111111111111'
    await query(url, `update player_saves_silo_store set identity = '${other}' where id = 1`)
    await t.rejects(lobby.logIn('ann'), { code: 'SAVE_STORE_FOREIGN' })
    t.same([await row(), lobby.node.saves.unreconciled()], [newest, []])
  })

  await t.test('takes a state of NULL for damaged, and loads it once it is repaired', async (t) => {
    const { mine, row, url } = await afterLogout(t, server)
    const before = await row()
    const change = server === SHARED_URL ? 'alter state drop not null' : 'modify state longblob null'
    await query(url, `alter table player_saves ${change}`)
    await query(url, 'update player_saves set state = null')
    for (const attempt of ['claim', 'read'])
      await t.rejects(mine.logIn('ann'), { code: 'SAVE_DAMAGED' }, attempt)
    await query(url, `update player_saves set state = '${before.state}'`)
    t.same((await mine.logIn('ann')).state.bag, { 'minecraft:gem': 64 })
  })

  await t.test('gives way to a read if the database refuses it with an unusual error', async (t) => {
    const { lobby, mine, row, url, visit } = await afterLogout(t, server)
    for (const statement of server === SHARED_URL ? REFUSAL_OF_POSTGRES : REFUSAL_OF_MARIADB)
      await query(url, statement)
    for (const where of [mine, lobby, mine]) await visit(where)
    t.match(await row(), { mark: /:closed:.*:mine:/, state: /"minecraft:gem":64/ })
    t.same([mine.node.saves.unreconciled(), lobby.node.saves.unreconciled()], [[], []])
  })

  await t.test(
    'is found by the read if it is refused after it has taken effect, and is then written over',
    async (t) => {
      const { lobby, mine, row, visit } = await afterLogout(t, server)
      const { claim } = GameCallbacks.prototype
      const claimed: string[] = []
      t.capture(
        GameCallbacks.prototype,
        'claim',
        async function (this: GameCallbacks, ...given: Parameters<typeof claim>) {
          if (await claim.apply(this, given)) claimed.push(given[0].mark)
          return undefined
        },
      )
      const { session } = await mine.logIn('ann')
      t.equal(claimed.length, 1)
      t.not((await row()).mark, claimed[0], 'a read does not prove the claim durable')
      session.storage('vault').insert('gem', 8)
      await session.close()
      for (const where of [mine, lobby]) await visit(where)
      t.match(await row(), { mark: /:closed:.*:lobby:/, state: /"minecraft:gem":56/ })
      t.same([mine.node.saves.unreconciled(), lobby.node.saves.unreconciled()], [[], []])
    },
  )

  await t.test('leaves the save of a later version of the game as it is', async (t) => {
    const { mine, row } = await afterLogout(t, server, 2)
    const before = await row()
    await t.rejects(mine.logIn('ann'), { code: 'SAVE_TOO_NEW' })
    t.same([await row(), mine.node.saves.unreconciled()], [before, []])
  })
}

t.test('a claim on PostgreSQL', { skip: withoutPostgres }, (t) => check(t, SHARED_URL))
t.test('a claim on MariaDB', { skip: withoutMaria }, (t) => check(t, MARIADB_URL))
