import { spawnSync } from 'node:child_process'
import t from 'tap'
import { freePort } from '../../src/platform/free-port.js'
import { takesConnections } from '../../src/platform/takes-connections.js'
import { programIn } from '../project.js'
import { until } from '../until.js'

for (const role of ['database', 'starting', 'suspended'])
  t.test(`a ${role} child ends with its parent`, { skip: process.platform === 'win32' }, async (t) => {
    const port = await freePort()
    const words = [programIn(import.meta.url, 'orphans-process'), role, String(port)]
    const { signal, status } = spawnSync(process.execPath, words, { stdio: 'ignore' })
    t.equal(signal ?? status, role === 'starting' ? 'SIGKILL' : 0)
    await until(() => takesConnections({ host: '127.0.0.1', port }), { is: false })
  })
