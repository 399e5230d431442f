/** Wine supports the host's standard streams only in part, so this program gives another one pipes of Windows. */
import { spawn } from 'node:child_process'
import { writeSync } from 'node:fs'

const child = spawn(process.execPath, process.argv.slice(2))
child.stdin.end()
child.stdout.on('data', (bytes) => writeSync(1, bytes))
child.stderr.on('data', (bytes) => writeSync(2, bytes))
child.on('close', (code) => process.exit(code ?? 1))
