/** Installs the programs that steps start, apart from the database servers that CONTRIBUTING.md asks for. */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { shellWord } from '../../src/base/util/shell-word.js'

const NEWEST_NODE = 26
export const OTHER_NODES = [22, 24, NEWEST_NODE]

/** The programs of each tool, with their packages in Debian. */
const FROM_DEBIAN = {
  browser: { chromium: 'chromium' },
  java: { javac: 'default-jdk-headless', mvn: 'maven' },
  luacheck: { luacheck: 'lua-check' },
  luanti: { '/usr/games/minetestserver': 'minetest-server' },
  nat: { ip: 'iproute2', iptables: 'iptables', sysctl: 'procps' },
  nginx: { nginx: 'nginx-light' },
  openssl: { openssl: 'openssl' },
  pgbouncer: { pgbouncer: 'pgbouncer' },
  prometheus: { promtool: 'prometheus' },
  shells: { zsh: 'zsh', fish: 'fish' },
  wine: { wine: 'wine wine64' },
}

/** A tool that stays off the PATH, where it would hide other programs. Tests find it through its variable. */
interface CachedTool {
  readonly variable: string
  /** The folder in the cache is named after the version, so that a new version is installed anew. */
  readonly folder: string
  readonly program: string
  readonly install: (folder: string) => string
}

const CACHED = {
  fastNode: {
    variable: 'SILO_TEST_FAST_NODE',
    folder: `node-${NEWEST_NODE}`,
    program: 'node_modules/node/bin/node',
    install: (folder) => `npm install --prefix ${folder} node@${NEWEST_NODE}`,
  },
  // Debian has no MySQL.
  mysql: {
    variable: 'SILO_TEST_MYSQLD',
    folder: 'mysql-9.6',
    program: 'bin/mysqld',
    install: (folder) =>
      `micromamba create -yq -p ${folder} -c conda-forge mysql-server=9.6 mysql-client=9.6`,
  },
  pm2: {
    variable: 'SILO_TEST_PM2',
    folder: 'pm2-7',
    program: 'node_modules/pm2/bin/pm2',
    install: (folder) => `npm install --prefix ${folder} --ignore-scripts pm2@7`,
  },
} satisfies Record<string, CachedTool>

export type Tool = keyof typeof FROM_DEBIAN | keyof typeof CACHED

export const TOOLS_OF_SLOW_TESTS: readonly Tool[] = [
  'browser',
  'fastNode',
  'java',
  'luanti',
  'mysql',
  'nat',
  'nginx',
  'openssl',
  'pgbouncer',
  'pm2',
  'prometheus',
  'shells',
]

export interface Installation {
  /** The commands that install what is missing, by what they install. */
  readonly commands: ReadonlyMap<string, string>
  readonly variables: Readonly<Record<string, string>>
}

/** A tool whose variable is set already, even to nothing, is left to whoever has set it. */
export function installationOf(tools: readonly Tool[]): Installation {
  const wanted = <Entry>(table: Record<string, Entry>) =>
    [...new Set(tools)].flatMap((tool) => table[tool] ?? [])
  const commands = new Map<string, string>()
  const variables: Record<string, string> = {}
  const packages = wanted<Record<string, string>>(FROM_DEBIAN)
    .flatMap((programs) => Object.entries(programs))
    .flatMap(([program, name]) => (isOnPath(program) ? [] : name))
    .join(' ')
  if (packages !== '')
    commands.set(
      packages,
      `apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -yq --no-install-recommends ${packages}`,
    )
  for (const { folder, install, program, variable } of wanted<CachedTool>(CACHED)) {
    if (process.env[variable] !== undefined) continue
    const path = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'silo-mesh', folder)
    // An installation that was interrupted may have its program, but never this mark.
    const mark = join(path, '.installed')
    if (!existsSync(mark))
      commands.set(
        folder,
        `rm -rf ${shellWord(path)} && ${install(shellWord(path))} && touch ${shellWord(mark)}`,
      )
    variables[variable] = join(path, program)
  }
  return { commands, variables }
}

function isOnPath(program: string): boolean {
  return spawnSync('bash', ['-c', `command -v ${program}`]).status === 0
}
