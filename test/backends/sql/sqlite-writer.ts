/** A process that writes to a file: `sqlite-writer.js <file> <name>`. */
import { SqliteBackend } from '../../../src/sqlite.js'

const [file, serverId] = process.argv.slice(2) as [string, string]
const session = await new SqliteBackend({ file }).connect({
  clusterId: 'test',
  serverId,
  onNews: () => undefined,
})
for (let from = 0; from < 50; from++) {
  const pieces = [`${serverId}@1`, 'shared@1'].map((replica) => {
    return { partition: '', replica, from, to: from + 1, bytes: Buffer.from(serverId) }
  })
  if (!(await session.cells.offer(pieces))) throw new Error('a gap')
  const commands = [Buffer.from(serverId)]
  for (let stored = 0; stored === 0; ) {
    const { last } = await session.keys.read({ from: 1, maxBytes: 1 })
    stored = await session.keys.append({ after: last, commands })
  }
}
await session.close()
process.disconnect?.()
