/** `npm run picture`: plays the README's chaos command, and keeps its timeline as the picture of the README and the manual. */
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const [command] = /(?<=^npx silo-mesh )chaos run .+/m.exec(readFileSync(join(root, 'README.md'), 'utf8'))
const out = mkdtempSync(join(tmpdir(), 'silo-mesh-picture-'))
// A run that fails ends this script, and leaves its history behind.
execFileSync(process.execPath, [join(root, 'bin', 'silo-mesh.js'), ...command.split(' '), '--out', out], {
  stdio: 'inherit',
})
const timeline = readdirSync(out, { recursive: true }).find((name) => name.endsWith('.svg'))
copyFileSync(join(out, timeline), join(root, 'docs', 'guide', 'chaos-timeline.svg'))
rmSync(out, { recursive: true })
