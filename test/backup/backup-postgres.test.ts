import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import pg from 'pg'
import t from 'tap'
import { postgresSaves } from '../../src/index.js'
import { withoutPostgres } from '../backends/sql/postgres-server.js'
import { LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import { gemsOn, smallGame, withWrapper } from './backup-game.js'
import { inPostgres } from './backup-places.js'

const OPTIONS = { skip: withoutPostgres }
const CONSISTENT = { exitCode: 0, stdout: /\nconsistent: / }

/** A script for `psql`, through which the server seems to have another version. */
const onVersion = (major: number) =>
  `exec $real "$@" < <(sed -u "s/current_setting('server_version_num')/${major}0004/")`

t.test(
  'a role that owns only its database restores what other roles owned, with other settings',
  OPTIONS,
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const [live, copy] = [await inPostgres(t), await inPostgres(t)]
    const { create, dataDir, rehearse } = await smallGame(mesh, live.stores, live.variables)
    const extension = 'create extension citext; create schema "Shop";'
    const former = await live.addRole(
      (role) => `${extension} comment on schema "Shop" is 'sales';
      create table "Shop"."Örders" (time_stamp timestamptz, price float8, note bytea, who citext);
      insert into "Shop"."Örders" values (now(), 0.1, '\\x00ff', E'a\\nb'), (null, null, null, null);
      create publication everything for all tables;
      alter table "Shop"."Örders" enable row level security, force row level security;
      create materialized view sales as select count(*) from "Shop"."Örders";
      alter table saves_silo_store enable row level security, force row level security;
      create policy everybody on saves_silo_store using (true);
      create function audit() returns event_trigger language plpgsql as 'begin end';
      create event trigger auditing on ddl_command_end execute function audit();
      comment on event trigger auditing is 'for the log';
      alter table saves owner to ${role}; grant select on "Shop"."Örders" to ${role}`,
    )
    t.match(await create(['--saves', live.flag]), CONSISTENT)
    const { username } = new URL(former)
    await live.run(
      `reassign owned by ${username} to current_user; drop owned by ${username}; drop role ${username}`,
    )

    const owner = await copy.addRole(
      (
        role,
      ) => `${extension} grant all on schema "Shop" to ${role}; alter database ${copy.name} owner to ${role};
      alter role ${role} set timezone = 'Asia/Tokyo'; alter role ${role} set bytea_output = 'escape'`,
    )
    t.match(await rehearse(['--saves', owner]), {
      exitCode: 0,
      stderr: /left out: auditing\.\n.*holds 3 rows of saves, exactly as/,
    })
    t.equal((await copy.run('select from pg_class where relforcerowsecurity')).length, 2)
    t.same(await copy.run("select tableowner from pg_tables where tablename = 'saves'"), [
      { tableowner: new URL(owner).username },
    ])
    t.equal(await gemsOn(await mesh.start('a', { dataDir, raft: RAFT }), copy.stores), 64)
  },
)

t.test('a restore that fails restores no mesh, and says how to repeat it', OPTIONS, async (t) => {
  const mesh = new LoopbackMesh(t)
  const [live, copy] = [await inPostgres(t), await inPostgres(t)]
  const { create, dataDir, rehearse } = await smallGame(mesh, live.stores, live.variables)
  await create(['--saves', live.flag])
  const withRestore = (script: string) =>
    rehearse(['--saves', copy.flag], {
      variables: withWrapper(
        mesh,
        'pg_restore',
        `[[ $* = *--dbname* ]] || exec $real "$@"\n${script}`,
        live.variables,
      ),
    })

  const failed = await withRestore('echo no room >&2; exit 1')
  t.match(failed, { exitCode: 77, stderr: /pg_restore has failed .* no room/ })
  t.notMatch(failed.stderr, /Drop that database/, 'one transaction leaves nothing')
  const changed = await withRestore(`$real "$@" && psql ${copy.flag} -c "update saves set state = '{}'"`)
  t.match(changed, {
    exitCode: 77,
    stderr: /Drop that database.*the rows of public.saves have another content/s,
  })
  t.same(readdirSync(dataDir), [])
  t.match(await rehearse(['--saves', copy.flag]), { exitCode: 77, stderr: /is not empty/ })
  await copy.run('drop schema public cascade; create schema public')
  t.match(await rehearse(['--saves', copy.flag]), { exitCode: 0 })
})

t.test(
  'programs that are too new for the server make no consistent backup, and restore none',
  OPTIONS,
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const [live, copy] = [await inPostgres(t), await inPostgres(t)]
    const { create, dataDir, rehearse } = await smallGame(mesh, live.stores, live.variables)
    const asVersion17 = '[ "$1" = --version ] && echo "pg (PostgreSQL) 17.2" || exec $real "$@"'
    const oldServer = withWrapper(mesh, 'psql', onVersion(16), live.variables)
    t.match(
      await create(['--saves', live.flag], {
        variables: withWrapper(mesh, 'pg_dump', asVersion17, oldServer),
      }),
      {
        exitCode: 1,
        stdout: /NOT consistent.*\n.*pg_dump 17, which does not load into its own server, PostgreSQL 16/,
      },
    )
    const variables = withWrapper(mesh, 'pg_restore', asVersion17, oldServer)
    t.match(await rehearse(['--saves', copy.flag], { variables }), {
      exitCode: 77,
      stderr: /pg_restore 17 cannot load into PostgreSQL 16/,
    })
    t.notOk(existsSync(dataDir))
  },
)

t.test("a database that was loaded by hand does not pass for the games' own", OPTIONS, async (t) => {
  const mesh = new LoopbackMesh(t)
  const [live, copy] = [await inPostgres(t), await inPostgres(t)]
  const { backup, create } = await smallGame(mesh, live.stores, live.variables)
  t.match(await create(['--saves', live.flag]), CONSISTENT)
  execFileSync('pg_restore', ['--no-owner', '-d', copy.flag, `${backup}/saves/postgres.dump`], {
    env: copy.variables,
  })
  rmSync(backup, { recursive: true })
  t.match(await create(['--saves', copy.flag], { variables: copy.variables }), {
    exitCode: 1,
    stdout: /which holds only a copy of the table saves/,
  })
})

t.test('tables that cannot be read are named before the hold', OPTIONS, async (t) => {
  const mesh = new LoopbackMesh(t)
  const live = await inPostgres(t)
  const { create, node } = await smallGame(mesh, live.stores, live.variables)
  node.on('hold', () => t.fail('a hold has begun'))
  const reader = await live.addRole(
    (role) => `create table mail (text text); alter table mail enable row level security;
      grant select on all tables in schema public to ${role}; create table payments (id int)`,
  )
  t.match(await create(['--saves', reader]), {
    exitCode: 77,
    stderr: /cannot read all of public.mail, public.payments\./,
  })
})

t.test(
  'a TRUNCATE after the hold leaves the dump whole, and one before the locks is named',
  OPTIONS,
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const [live, copy] = [await inPostgres(t), await inPostgres(t)]
    const { backup, create, node, rehearse } = await smallGame(mesh, live.stores, live.variables)
    await live.run('create table prices as select generate_series(1, 100) as stamp')
    const rebuild = 'truncate prices; insert into prices values (1)'
    const beforeDump = (script: string) => ({
      variables: withWrapper(
        mesh,
        'pg_dump',
        `[[ $* = *--snapshot* ]] && ${script}\nexec $real "$@"`,
        live.variables,
      ),
    })
    const job = new Promise((resolve) => node.on('hold', ({ released }) => resolve(released))).then(() =>
      live.run(rebuild),
    )
    t.match(await create(['--saves', live.flag], beforeDump('sleep 0.5')), CONSISTENT)
    await job
    t.match(await rehearse(['--saves', copy.flag]), { exitCode: 0 })
    t.equal((await copy.run('select from prices')).length, 100)

    rmSync(backup, { recursive: true })
    t.match(await create(['--saves', live.flag], beforeDump(`psql ${live.flag} -c '${rebuild}' >&2`)), {
      exitCode: 1,
      stdout: /may lack the rows of public.prices/,
    })
  },
)

t.test("libpq's own kinds of URL work", OPTIONS, async (t) => {
  const mesh = new LoopbackMesh(t)
  const live = await inPostgres(t)
  const { backup, create } = await smallGame(mesh, live.stores, live.variables)
  const { host, hostname, port, username } = new URL(live.flag)
  for (const url of [
    `postgres://${username}@/${live.name}?host=${hostname}&port=${port}`,
    `postgresql://${username}@${host},${host}/${live.name}?target_session_attrs=read-write&application_name=night`,
  ]) {
    t.match(await create(['--saves', url]), CONSISTENT, url)
    rmSync(backup, { recursive: true })
  }
})

t.test('the saves of a server without SHA-256 are compared by their count', OPTIONS, async (t) => {
  const mesh = new LoopbackMesh(t)
  const [live, copy] = [await inPostgres(t), await inPostgres(t)]
  const { create, rehearse } = await smallGame(mesh, live.stores, live.variables)
  const variables = withWrapper(mesh, 'psql', onVersion(10), live.variables)
  const made = await create(['--saves', live.flag, '--json'], { variables })
  t.same(JSON.parse(made.stdout).saves.places[0].saves, [{ name: 'public.saves', count: 1, digest: '' }])
  t.match(await rehearse(['--saves', copy.flag]), { exitCode: 0 })
})

t.test('the games find their saves by the search path that they had', OPTIONS, async (t) => {
  const mesh = new LoopbackMesh(t)
  const [live, copy] = [await inPostgres(t), await inPostgres(t)]
  const { backup, create, dataDir, rehearse } = await smallGame(mesh, live.stores, live.variables)
  const game = await live.addRole(
    (role) =>
      `alter table saves owner to ${role}; alter schema public rename to ${role}; create schema public`,
  )
  const schema = new URL(game).username
  const recordedAfter = async (statement: string) => {
    await live.run(statement)
    rmSync(backup, { recursive: true, force: true })
    return JSON.parse((await create(['--saves', live.flag, '--json'])).stdout).saves.places[0].search_path
  }
  t.same(await recordedAfter('select 1'), [schema, 'public'], "the owner's own schema")
  const forRole = `alter schema ${schema} rename to "Game"; alter role ${schema} in database ${live.name} set search_path = "Game"`
  t.same(await recordedAfter(forRole), ['Game'])
  t.same(await recordedAfter(`alter database ${live.name} set search_path = "Game", public`), [
    'Game',
    'public',
  ])

  const owner = await copy.addRole(
    (role) => `alter database ${copy.name} owner to ${role}; alter role ${role} set search_path = public`,
  )
  const startOver = async () => {
    rmSync(dataDir, { recursive: true })
    await copy.run(`drop schema "Game" cascade; alter database ${copy.name} reset all;
      alter role ${new URL(owner).username} in database ${copy.name} reset all`)
  }
  t.match(
    await rehearse(['--saves', owner], {
      variables: { ...live.variables, PGOPTIONS: '-c search_path=public' },
    }),
    {
      exitCode: 77,
      stderr: /does not find Game.saves .* SET search_path = "Game", "public";/,
    },
  )
  await startOver()
  t.match(await rehearse(['--saves', owner]), { exitCode: 0 })
  const connectionString = Object.assign(new URL(owner), { password: live.variables.PGPASSWORD ?? '' }).href
  const pool = new pg.Pool({ connectionString }).on('error', () => undefined)
  const rehearsal = await mesh.start('a', { dataDir, raft: RAFT })
  t.equal(await gemsOn(rehearsal, postgresSaves(pool, 'saves')), 64)
  await rehearsal.stop()
  await pool.end()

  await startOver()
  t.match(await rehearse([]), {
    stderr: /ALTER DATABASE <that database> SET search_path = "Game", "public";/,
  })
  rmSync(dataDir, { recursive: true })
  const manifest = JSON.parse(readFileSync(`${backup}/backup.json`, 'utf8'))
  writeFileSync(
    `${backup}/backup.json`,
    JSON.stringify({ ...manifest, saves: { ...manifest.saves, places: undefined } }),
  )
  t.match(
    await rehearse(['--saves', owner]),
    { exitCode: 0, stderr: /does not find Game.saves, .* ALTER DATABASE/ },
    'as with 0.6.0',
  )
})
