import { createServer } from 'node:net'
import { ForkedProgram } from '../../src/platform/forked-program.js'
import { reportToParent, serveParent } from '../../src/platform/serve-parent.js'
import { ServerProgram } from '../../src/platform/server-program.js'

const [module, role, port] = process.argv.slice(1) as [string, string, string]
if (role === 'child') {
  createServer().listen(Number(port), '127.0.0.1', () => reportToParent('listening'))
  process.once('disconnect', () => serveParent({}))
} else if (role === 'database') {
  const words = [module, 'child', port]
  await new ServerProgram({ program: process.execPath, words, port: Number(port) }).start()
  process.exit()
} else {
  const child = new ForkedProgram({ id: 'child', module }).launch(['child', port])
  child.onNews = () => {
    if (role === 'starting') process.kill(process.pid, 'SIGKILL')
    child.signal('SIGSTOP')
    process.exit()
  }
}
