import { BackendRefusedError, ForeignStoreError } from '../../base/model/errors.js'
import type { BackendSession } from '../../base/ports/backend.js'

/** Marks are stored as cell pieces, under a name that no real partition has. */
const MARKS = 'marks'

/**
 * A store belongs to the mesh whose servers came first. They leave a mark, which only a server with the mesh secret can make. If two
 * meshes find the store empty at the same moment, each writes its mark, and the store belongs to the mark that sorts first.
 * @throws ForeignStoreError, BackendRefusedError, errors of the backend
 */
export async function requireOwnStore({ cells }: BackendSession, mark: string): Promise<void> {
  const marks = async () => (await cells.positions(MARKS)).map(({ replica }) => replica).sort()
  let [first] = await marks()
  if (first === undefined) {
    await cells.offer([{ partition: MARKS, replica: mark, from: 0, to: 1, bytes: Buffer.from(mark) }])
    first = (await marks())[0]
  }
  if (first === undefined) throw new BackendRefusedError('the backend did not retain the data written to it')
  if (first !== mark)
    throw new ForeignStoreError(
      'the backend holds the data of another mesh, whose servers have another secret',
    )
}
