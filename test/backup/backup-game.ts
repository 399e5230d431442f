import { execFileSync } from 'node:child_process'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { serveAdmin } from '../../src/admin.js'
import { type MeshNode, PLAYER_OPTIONS, plainInventory, type SaveStores } from '../../src/index.js'
import { type RunOptions, silo } from '../cli/harness.js'
import { type LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import type { Items } from '../saves/carrier.js'

export const GEM = 'minecraft:gem'
export const HOLD = ['--hold-ms', '60000']
export const variables = process.env as Record<string, string>

/** One server on which Ann has played with 64 gems, and the commands for its backup. */
export async function smallGame(mesh: LoopbackMesh, stores: SaveStores, given = variables) {
  const { a: node } = await mesh.linked({ a: { found: true, raft: RAFT } })
  await serveAdmin(node)
  const ann = await node.saves.open(
    { player: 'ann' },
    { ...stores.of('ann'), ...PLAYER_OPTIONS, ...plainInventory({ [GEM]: 64 }) },
  )
  await ann.close()
  const [backup, dataDir] = [join(mesh.directory, 'backup'), join(mesh.directory, 'restored')]
  const run = (words: readonly string[], options: RunOptions) =>
    silo(['backup', ...words], { variables: given, ...options })
  return {
    node,
    backup,
    dataDir,
    create: (words: readonly string[], options: RunOptions = {}) =>
      run(['create', backup, '-d', join(mesh.directory, 'a'), ...HOLD, ...words], options),
    rehearse: (words: readonly string[], options: RunOptions = {}) =>
      run(['restore', backup, '--rehearsal', '-d', dataDir, ...words], options),
  }
}

/** Logs Ann in without take-over, which would hide a save that needs acceptance, and counts all gems. */
export async function gemsOn(node: MeshNode, stores: SaveStores): Promise<number> {
  await node.ready
  const items: Items = {}
  const options = { ...stores.of('ann'), ...plainInventory(items), takeOverAfterMs: undefined }
  await (await node.saves.open({ player: 'ann' }, options)).close()
  return (items[GEM] ?? 0) + Number(node.storage('vault').quantity(GEM))
}

/** What an operator does once the games use saves that the restore could not vouch for. */
export async function acceptSaves(node: MeshNode): Promise<void> {
  await node.ready
  await node.saves.acceptances.acceptBeforeRestore({ timeoutMs: 60_000 })
}

/** Returns variables with which `program` is a script, in which `$real` is the installed program. */
export function withWrapper(
  mesh: Pick<LoopbackMesh, 'directory'>,
  program: string,
  script: string,
  given = variables,
): Record<string, string> {
  const directory = mkdtempSync(join(mesh.directory, 'programs-'))
  const real = execFileSync('sh', ['-c', `command -v ${program}`], { env: given })
    .toString()
    .trim()
  writeFileSync(join(directory, program), `#!/bin/bash\nreal=${real}\n${script}\n`, { mode: 0o755 })
  return { ...given, PATH: `${directory}:${given.PATH}` }
}
