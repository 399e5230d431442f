import { freePort } from '../../platform/free-port.js'
import { runProgram, ServerProgram, userInsteadOfRoot } from '../../platform/server-program.js'
import { giveDirectoryTo } from '../../platform/temporary-directory.js'
import type { OpenPrivateBackend } from './private-backend.js'

/** Prepares a PostgreSQL server with its default durability, in which a commit waits for the disk. */
export const openPostgres: OpenPrivateBackend = async (directory) => {
  const port = await freePort()
  const data = `${directory}/postgres`
  const user = await userInsteadOfRoot('postgres')
  if (user) await giveDirectoryTo(directory, user)
  const options = ['--username=mesh', '--auth=trust', '--no-sync', '--locale=C']
  await runProgram('initdb', [`--pgdata=${data}`, ...options], user)
  const words = ['-D', data, '-p', String(port), '-h', '127.0.0.1', '-k', '']
  return {
    settings: { type: 'postgres', url: `postgres://mesh@127.0.0.1:${port}/postgres` },
    program: new ServerProgram({ program: 'postgres', words, port, user }),
  }
}
