import t from 'tap'
import type { StrongChange, StrongStore } from '../../../src/consensus/group/strong-store.js'
import { RegistryFeed } from '../../../src/consensus/registry/feed.js'
import { ANCHOR_PREFIX } from '../../../src/consensus/registry/keys.js'

t.test('a log that is replayed after a start reports no change; a new history does', async (t) => {
  let deliver = (_change: StrongChange) => {}
  const store: Pick<StrongStore, 'list' | 'revision' | 'watch'> = {
    revision: 5,
    list: () => [],
    watch: (_prefix, listener) => {
      deliver = listener
      return () => undefined
    },
  }
  const feed = new RegistryFeed({ store: store as StrongStore, logger: console })
  const reported: unknown[] = []
  feed.listen(({ current }) => reported.push(current?.modRevision))
  feed.start()
  const create = (revision: number) => {
    const key = `${ANCHOR_PREFIX}${revision}`
    const current = {
      key,
      value: new Uint8Array(),
      createRevision: revision,
      modRevision: revision,
      version: 1,
      lease: 0,
    }
    deliver({ kind: 'events', revision, events: [{ kind: 'put', revision, current, previous: undefined }] })
  }
  for (const revision of [4, 5, 6]) create(revision)
  t.same(reported, [6])
  feed.groupEnded()
  create(1)
  t.same(reported, [6, 1])
})
