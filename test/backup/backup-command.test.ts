import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { memorySaves } from '../../src/index.js'
import { type RunOptions, silo } from '../cli/harness.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { smallGame } from './backup-game.js'

const DUMP = '"$SILO_MESH_SAVES/dump"'

async function start(t: Test) {
  const mesh = new LoopbackMesh(t)
  const { backup, create, node } = await smallGame(mesh, memorySaves())
  const released = join(mesh.directory, 'released')
  node.on('hold', (hold) => hold.released.then(() => writeFileSync(released, '')))
  const run = (command: string, options?: RunOptions) => {
    for (const path of [backup, released]) rmSync(path, { recursive: true, force: true })
    return create(['--saves-command', command], options)
  }
  return { mesh, backup, run, afterHold: `until [ -e ${released} ]; do sleep 0.05; done; sleep 0.2` }
}

t.test('a command fails if a program of its pipe does, except by SIGPIPE', async (t) => {
  const { backup, mesh, run } = await start(t)
  const failing = `sh -c 'echo no such database >&2; exit 3' | cat > ${DUMP}`
  const cleanedUp = join(mesh.directory, 'cleaned-up')
  for (const command of [
    failing,
    `${failing}; echo snapshot fixed`,
    `(cd /; ${failing}) && true`,
    `dump() { ${failing}; }; dump`,
    `trap 'touch ${cleanedUp}' EXIT; ${failing}`,
    `${failing} & yes | head -1 & wait`,
    `for each in a b; do ${failing} & done; wait`,
    `echo snapshot fixed; ${failing} &`,
    `(echo no such database >&2; exit 3) | \\\n (cat) & wait`,
    `yes | sh -c 'echo no such database >&2; exit 3'; echo done`,
    `yes 2>&1 |\n sh -c 'echo no such database >&2; exit 3' & wait`,
  ])
    t.match(await run(command), { exitCode: 77, stderr: /pipe .* exit code 3: no such database/ }, command)
  t.ok(existsSync(cleanedUp))

  t.match(await run(`set -eu; yes | head -1 > /dev/null && echo all > ${DUMP}; echo one warning >&2`), {
    exitCode: 0,
    stderr: /^one warning$/m,
  })
  t.equal(readFileSync(join(backup, 'saves/dump'), 'utf8'), 'all\n')

  const conditions =
    'if echo | grep -q y; then exit 1; fi; echo | grep -q y && exit 1; echo | grep -q y || true'
  t.match(await run(`${conditions}; { echo 'a | b & c'; echo $((3 & 1)); } | cat > ${DUMP} & wait`), {
    exitCode: 0,
  })
  t.equal(readFileSync(join(backup, 'saves/dump'), 'utf8'), 'a | b & c\n1\n')
  for (const [command, stdout] of [
    ['true | sleep 60 & kill $!', /not checked: .* a pipe runs in the background/],
    ['echo snapshot fixed; true 2>&- | cat >&- 2>&- &', /not checked: .* a pipe runs in the background/],
    ['echo a | LC_ALL=C grep b | cat', /not checked: .* grep without a match/],
    ['n=$(echo a | grep -c b); true', /not checked: .* grep without a match/],
    ['echo a | while read t; do [ $t = b ] && echo; done; true', /not checked: .* grep without a match/],
    ['trap : ERR; false; true', /not checked: .* the trap ERR/],
  ] as const)
    t.match(await run(command), { exitCode: 0, stdout }, command)

  t.match(await run(`sh -c 'echo refused >&2; exit 1' | grep -v x > ${DUMP}; true`), { exitCode: 77 })
  for (const command of [
    `sh -c 'exit 1' 2> /dev/null | grep -v x > ${DUMP}; true`,
    'false test | cat',
    '[ -d / ] && false | cat',
  ])
    t.match(await run(command), { exitCode: 77 }, command)
  t.match(await run(`mkdir "$SILO_MESH_SAVES/db"; cd "$_" && echo all > dump`), { exitCode: 0 })
  t.ok(existsSync(join(backup, 'saves/db/dump')), '$_ keeps its value')

  const withoutBash = join(mesh.directory, 'no-programs')
  mkdirSync(withoutBash)
  t.match(await run(`echo | echo all > ${DUMP}`, { variables: { PATH: withoutBash } }), {
    exitCode: 0,
    stdout: /not checked: .* needs bash/,
  })
})

t.test('a program that fails outside a pipe and a condition is named', async (t) => {
  const { backup, run } = await start(t)
  const failing = `sh -c 'exit 3'`
  for (const command of [
    `${failing} > ${DUMP}`,
    `PASSWORD='top secret' ${failing} secret`,
    `dump() { ${failing}; true; }; dump`,
    `(cd /; ${failing})`,
    `text=$(${failing})`,
    `true | true; ${failing}`,
  ]) {
    const made = await run(`${command}; echo end > ${DUMP}`)
    const stdout = /^not checked: .* sh has failed in the command with exit code 3\. .*`\|\| true`/m
    t.match(made, { exitCode: 0, stdout }, command)
    t.notMatch(made.stdout, /secret/)
    t.equal(readFileSync(join(backup, 'saves/dump'), 'utf8'), 'end\n', 'the command runs to its end')
  }
  const allowed = [
    `${failing} || true`,
    `if ${failing}; then exit 1; fi`,
    `${failing} && exit 1`,
    `text=$(${failing}) || true`,
    `(${failing}; true) || true`,
    '{ yes; true; } | head -1',
  ]
  const made = await run(allowed.join('; '))
  t.equal(made.exitCode, 0)
  t.notMatch(made.stdout, /has failed/)
  t.match(await run(`set -e; ${failing}; echo end > ${DUMP}`), { exitCode: 77 })
})

t.test(
  "the hold ends at the shell's exit, and only `snapshot fixed` lets files change afterwards",
  async (t) => {
    const { afterHold, backup, mesh, run } = await start(t)
    const late = `(${afterHold}; echo late >> ${DUMP})`
    for (const command of [`echo early > ${DUMP}; ${late} &`, `${late} > /dev/null 2>&1 &`])
      t.match(
        await run(command),
        { exitCode: 1, stdout: /file dump changed after the hold had ended/ },
        command,
      )

    t.match(await run(`echo snapshot fixed; ${late} &`), { exitCode: 0 })
    t.equal(readFileSync(join(backup, 'saves/dump'), 'utf8'), 'late\n')

    const uploading = join(mesh.directory, 'uploading')
    const upload = `touch ${uploading}; while [ -e ${uploading} ]; do sleep 0.1; done &`
    t.match(await run(`echo all > ${DUMP}; ${upload}`), {
      exitCode: 0,
      stdout: /\nconsistent: .*\nnot checked: what the command has left running/,
    })
    rmSync(uploading)
  },
)

t.test('links that a command has copied need not lead anywhere', async (t) => {
  const { backup, run } = await start(t)
  t.match(await run('cd "$SILO_MESH_SAVES"; ln -s gone dangling; ln -s .. folder'), { exitCode: 0 })
  t.match(await silo(['backup', 'verify', backup]), { exitCode: 0 })
})

t.test('~/.bashrc does not run, even without SHLVL, as under systemd', async (t) => {
  const { mesh, run } = await start(t)
  const trace = join(mesh.directory, 'has-run')
  writeFileSync(join(mesh.directory, '.bashrc'), `touch ${trace}`)
  const variables = { PATH: process.env.PATH!, HOME: mesh.directory }
  t.match(await run(`echo all > ${DUMP}`, { variables }), { exitCode: 0 })
  t.notOk(existsSync(trace))
})
