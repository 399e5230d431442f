import { freePort } from '../../platform/free-port.js'
import { isRoot, runProgram, ServerProgram } from '../../platform/server-program.js'
import type { OpenPrivateBackend } from './private-backend.js'

/** Prepares a MariaDB server with its default durability, in which a commit waits for the disk. */
export const openMariaDb: OpenPrivateBackend = async (directory) => {
  const port = await freePort()
  // At startup MariaDB deletes all temporary tables in `tmpdir`, including those of other servers.
  const data = [`--datadir=${directory}/mariadb`, `--tmpdir=${directory}`]
  // MariaDB refuses to run as root without this option.
  const user = isRoot() ? ['--user=root'] : []
  const install = [
    '--no-defaults',
    '--auth-root-authentication-method=normal',
    '--skip-test-db',
    ...data,
    ...user,
  ]
  await runProgram('mariadb-install-db', install)
  const place = [`--port=${port}`, '--bind-address=127.0.0.1', `--socket=${directory}/mariadb.sock`]
  const words = ['--no-defaults', ...data, ...place, `--pid-file=${directory}/mariadb.pid`, ...user]
  return {
    settings: { type: 'mariadb', url: `mariadb://root@127.0.0.1:${port}/mysql`, prefix: 'demo' },
    program: new ServerProgram({ program: 'mariadbd', words, port }),
  }
}
