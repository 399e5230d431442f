import t from 'tap'
import type { StrongChange, StrongKeys } from '../../../src/consensus/group/strong-keys.js'
import { encodeEntity } from '../../../src/consensus/registry/entity.js'
import { RegistryFeed } from '../../../src/consensus/registry/feed.js'
import { ANCHOR_PREFIX } from '../../../src/consensus/registry/keys.js'
import { TRANSFERS } from '../../../src/consensus/registry/transfer-records.js'

t.test('a log that is replayed after a start reports no change; a new history does', async (t) => {
  let deliver = (_change: StrongChange) => {}
  const store: Pick<StrongKeys, 'list' | 'revision' | 'watch'> = {
    revision: 5,
    list: () => [],
    watch: (_prefix, listener) => {
      deliver = listener
      return () => undefined
    },
  }
  const feed = new RegistryFeed({ store: store as StrongKeys, logger: console })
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

t.test(
  'after a reset, a transfer that has got a stock level is updated, unless it is a new one',
  async (t) => {
    const record = (prefix: string, revision: number, createdAtMs: number) => ({
      key: `${prefix}ore`,
      value: encodeEntity({ createdBy: 'a', createdAtMs, updatedBy: 'a', updatedAtMs: createdAtMs }, []),
      createRevision: revision,
      modRevision: revision,
      version: 1,
      lease: 0,
    })
    const [plain, withStock] = TRANSFERS.prefixes
    for (const [before, createdAtMs, wanted] of [
      [plain, 1_000, ['1 to 2']],
      [plain, 2_000, ['1 to none', 'none to 2']],
      // A recovery has given up the record's first move.
      [withStock, 1_000, ['1 to 2']],
      [withStock, 2_000, ['1 to none', 'none to 2']],
    ] as const) {
      let entry = record(before, 1, 1_000)
      let deliver = (_change: StrongChange) => {}
      const store: Pick<StrongKeys, 'list' | 'revision' | 'watch'> = {
        revision: 1,
        list: (prefix) => (entry.key.startsWith(prefix) ? [entry] : []),
        watch: (_prefix, listener) => {
          deliver = listener
          return () => undefined
        },
      }
      const feed = new RegistryFeed({ store: store as StrongKeys, logger: console })
      const reported: string[] = []
      feed.listen(({ current, previous }) =>
        reported.push(`${previous?.modRevision ?? 'none'} to ${current?.modRevision ?? 'none'}`),
      )
      feed.start()
      entry = record(withStock, 2, createdAtMs)
      deliver({ kind: 'reset', revision: 2 })
      t.same(reported, wanted)
    }
  },
)
