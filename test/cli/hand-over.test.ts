import t from 'tap'
import { serveAdmin } from '../../src/admin.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { until } from '../until.js'
import { silo } from './harness.js'
import { serve } from './served.js'

t.test('an operator hands rights to a keeper, and stops a server that keeps its own', async (t) => {
  const mesh = new LoopbackMesh(t)
  const { lobby, mine } = await mesh.linked({ lobby: { keeper: true }, mine: {} })
  const keeper = await serve(lobby)
  const deposit = () => mine.storage('vault').deposit('dirt', 3)
  const admin = await serveAdmin(mine, {
    onStop: () => {
      deposit()
      return mine.stop().finally(() => admin.close())
    },
  })
  const onMine = (...words: string[]) => silo([...words, '-d', `${mesh.directory}/mine`])
  await deposit().reached('STRONG')
  await until(async () => /voter, keeper/.test((await onMine('members')).stdout))
  await until(() => mine.members.list().every(({ status }) => status === 'alive'))

  t.match(JSON.parse((await onMine('hand-over', '--json')).stdout), { kept_for_undo: 0, without_keeper: 0 })
  await until(() => lobby.storage('vault').quantity('dirt'), { is: 3n })
  t.ok(lobby.storage('vault').tryWithdraw('dirt', 3))
  const refused = await keeper.run(['hand-over'])
  t.not(refused.exitCode, 0)
  t.match(refused.stderr, /no other server is a keeper/)

  t.equal((await onMine('stop', '--keep-rights')).exitCode, 0)
  await until(() => lobby.storage('vault').quantity('dirt'), { is: 3n })
  t.notOk(lobby.storage('vault').tryWithdraw('dirt', 1))
})
