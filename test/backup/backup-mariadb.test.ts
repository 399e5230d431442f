import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import t, { type Test } from 'tap'
import { SHARED_URL, withoutMaria } from '../backends/sql/mariadb-server.js'
import { MYSQLD, startMysql, withoutMysql } from '../backends/sql/private-databases.js'
import { silo } from '../cli/harness.js'
import { LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import { gemsOn, smallGame, withWrapper } from './backup-game.js'
import { inMariadb, onServer } from './backup-places.js'

const OPTIONS = { skip: withoutMaria }
const CONSISTENT = { exitCode: 0, stdout: /\nconsistent: [^\n]*\n$/ }

/** Every kind of object that has a definer, qualified names, a routine of an earlier collation, and values that need escapes. */
const objectsOf = (database: string, definer: string) => `
  create table accounts (name varchar(40), folded varchar(40) as (lower(name)) stored);
  insert into accounts (name) values ('Ann');
  create table \`Örders\` (time_stamp timestamp null, price double, note blob, who text charset latin1, more json);
  insert into \`Örders\` values (now(), 0.1, x'00ff', 'é''),(\\\\\\n', '{"a": "b"}'), (null, null, '', '', null);
  create definer = ${definer} view names as select name from accounts;
  create definer = ${definer} trigger ${database}.trimming before insert
    on \`${database}\` . accounts for each row set new.name = trim(new.name);
  create definer = ${definer} function one() returns int deterministic return 1;
  create definer = ${definer} view joined as select ${database}.one() as one, name, '${database}.accounts' as origin
    from accounts left join information_schema.engines on false;
  create definer = ${definer} procedure wipe() delete from accounts;
  create definer = ${definer} event wiping on schedule every 1 day starts now() + interval 1 day do delete from accounts;
  alter database ${database} character set latin1`

async function restoresForAnyAccount(t: Test, server: string, programs?: string): Promise<void> {
  const mesh = new LoopbackMesh(t)
  const [live, copy, real] = [await onServer(t, server), await onServer(t, server), await onServer(t, server)]
  const variables = { ...live.variables, ...(programs && { PATH: programs }) }
  const { backup, create, dataDir, node, rehearse } = await smallGame(mesh, live.stores, variables)
  const game = await live.addRole(
    (role) => `grant all on ${live.name}.* to ${role}; ${objectsOf(live.name, role)}`,
  )
  t.match(await create(['--saves', game]), CONSISTENT)
  await live.run(`drop user ${new URL(game).username}`)

  const owner = await copy.addRole((role) => `grant all on ${copy.name}.* to ${role}`)
  t.match(await rehearse(['--saves', owner]), { exitCode: 0, stderr: /holds 3 rows of saves, exactly as/ })
  const events = 'select status as status from information_schema.events where event_schema = database()'
  t.same(await copy.run(events), [{ status: 'DISABLED' }], 'a rehearsal runs no event')
  await copy.run("call wipe(); insert into accounts (name) values (' Bob ')")
  t.same(await copy.run('select name from names'), [{ name: 'Bob' }])
  t.same(await copy.run('select * from joined'), [{ one: 1, name: 'Bob', origin: `${live.name}.accounts` }])
  const rehearsal = await mesh.start('a', { dataDir, raft: RAFT })
  t.equal(await gemsOn(rehearsal, copy.stores), 64)

  await Promise.all([node.stop(), rehearsal.stop()])
  const words = [
    'backup',
    'restore',
    backup,
    '--whole-mesh',
    '--yes',
    '-d',
    `${dataDir}-real`,
    '--saves',
    real.flag,
  ]
  t.match(await silo(words, { variables }), { exitCode: 0 })
  t.same(await real.run(events), [{ status: 'ENABLED' }])
}

t.test('MariaDB: an account that has only its database restores what another had defined', OPTIONS, (t) =>
  restoresForAnyAccount(t, SHARED_URL),
)

t.test('MySQL', { skip: withoutMysql || withoutMaria }, async (t) => {
  const server = await startMysql(t)
  await t.test(
    "with only MySQL's programs, an account that has only its database restores everything",
    async (t) => {
      // With a binary log, MySQL otherwise lets only a superuser create triggers.
      await (await onServer(t, server)).run('set global log_bin_trust_function_creators = 1')
      await restoresForAnyAccount(t, server, dirname(MYSQLD))
    },
  )

  await t.test("a dump by MariaDB's program is consistent only if MySQL will load it", async (t) => {
    const mesh = new LoopbackMesh(t)
    const [live, copy] = [await onServer(t, server), await onServer(t, server)]
    const { backup, create, rehearse } = await smallGame(mesh, live.stores)
    t.match(await create(['--saves', live.flag]), CONSISTENT)
    const variables = { PATH: dirname(MYSQLD) }
    t.match(await rehearse(['--saves', copy.flag], { variables }), { exitCode: 0, stderr: /exactly as/ })
    rmSync(backup, { recursive: true })
    await live.run('create table accounts (name varchar(16), folded varchar(16) as (lower(name)) stored)')
    t.match(await create(['--saves', live.flag]), { exitCode: 1, stdout: /accounts has a generated column/ })
  })
})

t.test(
  'what an account cannot read is named, and a table that it sees before the hold',
  OPTIONS,
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const live = await inMariadb(t)
    const { backup, create, node } = await smallGame(mesh, live.stores, live.variables)
    const reader = await live.addRole(
      (role) => `create table payments (id int); grant select on saves to ${role}`,
    )
    t.match(await create(['--saves', reader]), {
      stdout: /\nnot checked: tables of .* that this account cannot see.*\nnot checked: the events of /,
    })
    rmSync(backup, { recursive: true })
    await live.run(`grant insert on payments to ${new URL(reader).username}`)
    node.on('hold', () => t.fail('a hold has begun'))
    t.match(await create(['--saves', reader]), { exitCode: 77, stderr: /denied .*payments/ })
  },
)

t.test('a server or an option file that spoils the dump is found out', OPTIONS, async (t) => {
  const mesh = new LoopbackMesh(t)
  const live = await inMariadb(t)
  const { backup, create } = await smallGame(mesh, live.stores, live.variables)
  const createWith = (program: string, script: string) => {
    rmSync(backup, { recursive: true, force: true })
    return create(['--saves', live.flag], { variables: withWrapper(mesh, program, script, live.variables) })
  }
  const withSetting = (name: string, value: string) =>
    createWith('mariadb', `exec $real "\${@//@@${name}/"${value}"}"`)
  for (const value of ['1', "'ON'", "'NO_LOCK'"])
    t.match(await withSetting('read_only', value), { exitCode: 77, stderr: /read-only server/ }, value)
  t.match(await withSetting('read_only', "'OFF'"), CONSISTENT)
  t.match(await withSetting('max_allowed_packet', '100'), { exitCode: 1, stdout: /Raise max_allowed_packet/ })
  t.match(await createWith('mariadb-dump', `exec $real --ignore-table=${live.name}.saves "$@"`), {
    exitCode: 1,
    stdout: /lacks the table saves/,
  })
})

t.test(
  'a dump that chooses the live database is not loaded there, and a changed row is found',
  OPTIONS,
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const [live, copy, spoilt] = [await inMariadb(t), await inMariadb(t), await inMariadb(t)]
    const { create, dataDir, rehearse } = await smallGame(mesh, live.stores, live.variables)
    const naming = withWrapper(
      mesh,
      'mariadb-dump',
      'exec $real --databases --add-drop-database --complete-insert "$@"',
      live.variables,
    )
    t.match(await create(['--saves', live.flag], { variables: naming }), CONSISTENT)
    await live.run("insert into saves values ('later', '{}', null)")

    const changing = `$real "$@" && if [[ $* = *--binary-mode* ]]; then $real "$@" <<< "update saves set state = '{}'"; fi`
    t.match(
      await rehearse(['--saves', spoilt.flag], {
        variables: withWrapper(mesh, 'mariadb', changing, live.variables),
      }),
      {
        exitCode: 77,
        stderr: /Drop that database.*the rows of saves have another content/s,
      },
    )
    t.same(readdirSync(dataDir), [])
    t.match(await rehearse(['--saves', copy.flag]), {
      exitCode: 0,
      stderr: /holds 1 row of saves, exactly as/,
    })
    t.equal((await live.run('select id from saves')).length, 2)
  },
)

t.test('a TRUNCATE after the hold fails the backup, and says why', OPTIONS, async (t) => {
  const mesh = new LoopbackMesh(t)
  const live = await inMariadb(t)
  const { backup, create, node } = await smallGame(mesh, live.stores, live.variables)
  // The dump stays in the first table for as long as nobody reads its output.
  await live.run(`create table archive as select repeat('x', 100000) as text from seq_1_to_50;
    create table prices as select 1 as price`)
  const done = `${mesh.directory}/truncated`
  node.on('hold', ({ released }) =>
    released.then(() => live.run('truncate prices')).then(() => writeFileSync(done, '')),
  )
  const slowly = `[[ $* = *--where* || $* = --version ]] && exec $real "$@"
    set -o pipefail; $real "$@" | { head -c 8192; until [ -e ${done} ]; do sleep 0.05; done; cat; }`
  t.match(
    await create(['--saves', live.flag], {
      variables: withWrapper(mesh, 'mariadb-dump', slowly, live.variables),
    }),
    {
      exitCode: 77,
      stderr: /use DELETE instead of TRUNCATE/,
    },
  )
  t.same(readdirSync(backup), [])
})

t.test('no rehearsal reaches the live database by its name', OPTIONS, async (t) => {
  const mesh = new LoopbackMesh(t)
  const [live, copy, other] = [await inMariadb(t), await inMariadb(t), await inMariadb(t)]
  const { backup, create, dataDir, node, rehearse } = await smallGame(mesh, live.stores, live.variables)
  const motto = `nextval(\`${live.name}\`.\`ids\`)`
  await live.run(`create sequence ids nocache;
    create table guilds (id bigint default nextval(ids), motto text default '${motto}');
    insert into guilds () values ();
    create table ${live.name} (size int); create view sizes as select size, nextval(ids) as id from ${live.name};
    create procedure grow() update ${live.name} set ${live.name}.size = 1`)
  t.match(await create(['--saves', live.flag]), CONSISTENT)
  t.match(await rehearse(['--saves', copy.flag]), { exitCode: 0 })
  await copy.run('insert into guilds () values (); insert into guilds () values ()')
  t.same(
    await copy.run('select * from guilds'),
    [1, 2, 3].map((id) => ({ id, motto })),
  )
  t.same(await live.run('select nextval(ids) as id'), [{ id: 2 }])

  for (const path of [backup, dataDir]) rmSync(path, { recursive: true })
  await live.run(`create trigger log after insert on saves for each row delete from ${live.name}.guilds;
    create event nightly on schedule every 1 day disable do call ${live.name}.grow();
    create procedure wipe() execute immediate 'delete from \`${live.name}\`.guilds'`)
  const bound = 'trigger log, event nightly, procedure wipe\\.'
  t.match(await create(['--saves', live.flag]), {
    exitCode: 0,
    stdout: new RegExp(`not checked: .*: ${bound}`),
  })
  const refusal = { exitCode: 77, stderr: new RegExp(`could reach the live database .*: ${bound}`) }
  t.match(await rehearse(['--saves', other.flag]), refusal)
  const manifest = JSON.parse(readFileSync(`${backup}/backup.json`, 'utf8'))
  writeFileSync(
    `${backup}/backup.json`,
    JSON.stringify({ ...manifest, saves: { ...manifest.saves, places: undefined } }),
  )
  t.match(await rehearse(['--saves', other.flag]), refusal, 'as with 0.6.0')
  t.same(await other.run('show tables'), [])
  await node.stop()
  const restore = ['backup', 'restore', backup, '--whole-mesh', '--yes', '-d', dataDir, '--saves', other.flag]
  t.match(await silo(restore, { variables: live.variables }), {
    exitCode: 0,
    stderr: new RegExp(`former database .*: ${bound}`),
  })
})
