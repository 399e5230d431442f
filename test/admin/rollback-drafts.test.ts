import t from 'tap'
import { rollbackHandlers } from '../../src/admin/handlers/rollback.js'
import { servedAlone } from '../cli/served.js'

t.test('a draft ends with its response or its run, and a new one resumes a run that failed', async (t) => {
  const { node } = await servedAlone(t)
  await node.storage('vault').deposit('diamond', 9, { by: 'steve' }).durable
  const { rollback_draft: draft, rollback_run: run } = rollbackHandlers(node)
  const fail = () => Promise.reject(new Error('the reader has failed'))
  const succeed = async () => undefined
  const runOf = (id: string, send: () => Promise<void>) =>
    run({ draft: id, timeout_ms: 60_000 }, send, new AbortController().signal)
  /** Calls `use` while the response is open, and returns the id of the draft after it has ended. */
  const withDraft = async (use: (id: string) => Promise<unknown>) => {
    const closed = new AbortController()
    let id = ''
    const send: Parameters<typeof draft>[1] = async (line) => {
      if (line.type !== 'ready') return
      id = line.draft
      await use(id)
      closed.abort()
    }
    await draft({ by: 'steve', loose: false, timeout_ms: 60_000 }, send, closed.signal).catch((error) =>
      t.match(error, { message: 'the reader has failed' }),
    )
    return id
  }
  const ended = { code: 'NOT_FOUND', message: /plan the rollback again/ }
  await t.rejects(runOf(await withDraft(succeed), succeed), ended)
  await t.rejects(runOf(await withDraft(fail), succeed), ended)
  await withDraft(async (id) => {
    await t.rejects(runOf(id, fail), /the reader has failed/)
    await t.rejects(runOf(id, succeed), ended)
  })
  t.equal(node.storage('vault').quantity('diamond'), 9n)
  await withDraft((id) => runOf(id, succeed))
  t.equal(node.storage('vault').quantity('diamond'), 0n)
})
