import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { type MeshNode, plainInventory } from '../../src/index.js'
import { withoutMaria } from '../backends/sql/mariadb-server.js'
import { withoutPostgres } from '../backends/sql/postgres-server.js'
import { silo } from '../cli/harness.js'
import { LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import { ROOT } from '../project.js'
import { acceptSaves, GEM } from './backup-game.js'
import { inFolder, inMariadb, inPostgres, type Place } from './backup-places.js'

/**
 * In each fixture, the players `in-folder`, `in-postgres` and `in-mariadb` have their saves in such a place, and each has put 10 of
 * 64 gems into the vault. Version 0.6.0 made a backup with each place, and the backup of format 2 has all three.
 */
const FIXTURES = [
  ['0.6.0-folder', ['folder'], /exactly as the backup has recorded/],
  ['0.6.0-postgres', ['postgres'], /1 row of saves. The backup's version recorded nothing/],
  ['0.6.0-mariadb', ['mariadb'], /1 row of saves. The backup's version recorded nothing/],
  ['version-2', ['folder', 'postgres', 'mariadb'], /(exactly as the backup has recorded.*){3}/s],
] as const
const MISSING = { folder: false, postgres: withoutPostgres, mariadb: withoutMaria }

async function gemsOf(node: MeshNode, player: string, { stores }: Place): Promise<number | undefined> {
  const items: Record<string, number> = {}
  // One fixture has its players in three stores.
  const options = { ...stores.of(player), ...plainInventory(items), onlyMeshStore: false }
  await (await node.saves.open({ player }, options)).close()
  return items[GEM]
}

for (const [fixture, kinds, comparison] of FIXTURES)
  for (const way of ['--saves', 'the printed steps'])
    t.test(
      `the backup ${fixture} is restored with ${way}`,
      { skip: kinds.map((kind) => MISSING[kind]).find(Boolean) ?? false },
      async (t) => {
        const mesh = new LoopbackMesh(t)
        const [backup, dataDir] = [join(mesh.directory, 'backup'), join(mesh.directory, 'restored')]
        mkdirSync(backup)
        execFileSync('tar', [
          '-xzf',
          join(ROOT, `test/backup/backup-fixtures/${fixture}.tar.gz`),
          '-C',
          backup,
        ])
        writeFileSync(join(backup, 'saves/.DS_Store'), 'somebody has looked')
        const places: Place[] = []
        for (const kind of kinds)
          places.push(
            kind === 'folder' ? inFolder(mesh) : await (kind === 'postgres' ? inPostgres : inMariadb)(t),
          )
        const variables = Object.assign({}, ...places.map((place) => place.variables))
        const flags = way === '--saves' ? places.flatMap(({ flag }) => ['--saves', flag]) : []

        const words = ['backup', 'restore', backup, '--whole-mesh', '--yes', '-d', dataDir, ...flags]
        const { exitCode, stderr } = await silo(words, { variables })
        t.equal(exitCode, 0, stderr)
        t.equal(/cannot refuse the store/.test(stderr), way === '--saves' && fixture.startsWith('0.6.0'))
        if (way === '--saves') t.match(stderr, comparison)
        else
          for (const [index, { inShell }] of places.entries()) {
            const step = stderr.split('Next:\n')[1]!.split('\n')[index + 1]!
            execFileSync('sh', ['-c', step.replace(/<[a-z ]+>/, inShell)], { env: variables })
          }
        const node = await mesh.start('a', { dataDir, raft: RAFT })
        await node.ready
        const needsAcceptance = way !== '--saves' || fixture.startsWith('0.6.0')
        t.equal(/Next:.*saves accept --before-restore/s.test(stderr), needsAcceptance)
        if (needsAcceptance) await acceptSaves(node)
        for (const [index, kind] of kinds.entries())
          t.equal(await gemsOf(node, `in-${kind}`, places[index]!), 54)
        t.equal(node.storage('vault').quantity(GEM), 30n)
      },
    )
