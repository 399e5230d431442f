import pg from 'pg'
import { range } from '../core-game.js'
import { type Game, ITEMS, KIT, type Move, newQuests, PRICE } from './game.js'

const WARM_CONNECTIONS = 4

/** Each call of the game is one statement. The epoch fences a player's former server. */
const SCHEMA = `
CREATE TABLE heroes (id text PRIMARY KEY, epoch int NOT NULL, state text NOT NULL);
CREATE TABLE stock (holder text, item text, n bigint NOT NULL CHECK (n >= 0), PRIMARY KEY (holder, item));
CREATE TABLE moves (at timestamptz DEFAULT now(), source text, target text, item text, n bigint);
CREATE FUNCTION log_in(who text, fresh text, kit text[]) RETURNS json LANGUAGE plpgsql AS $$ DECLARE h heroes; BEGIN
  INSERT INTO heroes VALUES (who, 1, fresh) ON CONFLICT (id) DO UPDATE SET epoch = heroes.epoch + 1 RETURNING * INTO h;
  IF h.epoch = 1 THEN INSERT INTO stock SELECT who, unnest(kit), ${KIT}; END IF;
  RETURN json_build_object('epoch', h.epoch, 'state', h.state::json, 'bag', (SELECT json_object_agg(item, n) FROM stock WHERE holder = who)); END $$;
CREATE FUNCTION shift(who text, e int, source text, target text, what text, most bigint, whole bool) RETURNS int LANGUAGE plpgsql AS $$ DECLARE m bigint; BEGIN
  PERFORM FROM heroes WHERE id = who AND epoch = e FOR UPDATE; IF NOT FOUND THEN RAISE 'logged in elsewhere'; END IF;
  SELECT least(n, most) INTO m FROM stock WHERE holder = source AND item = what FOR UPDATE; m := coalesce(m, 0);
  IF whole AND m < most THEN RAISE 'lacking'; END IF;
  UPDATE stock SET n = n - m WHERE holder = source AND item = what;
  INSERT INTO stock VALUES (target, what, m) ON CONFLICT (holder, item) DO UPDATE SET n = stock.n + m;
  INSERT INTO moves VALUES (now(), source, target, what, m); RETURN m; END $$;`

export async function gameOnPostgres(url: string): Promise<Game> {
  const pool = new pg.Pool({ connectionString: url, idleTimeoutMillis: 0 })
  const one = async (text: string, ...values: unknown[]) => (await pool.query(text, values)).rows[0]?.result
  await Promise.all(range(WARM_CONNECTIONS).map(() => one('SELECT 1')))
  const epochs = new Map<string, number>()
  const newState = () => JSON.stringify({ quests: newQuests() })
  const moving =
    (calls: string) =>
    ({ amount, item, player, storage }: Move) =>
      one(`SELECT ${calls} AS result`, player, epochs.get(player), storage, item, amount)
  const insert = moving('shift($1, $2, $1, $3, $4, $5, false)')
  return {
    logIn: async (player) =>
      epochs.set(player, (await one('SELECT log_in($1, $2, $3) AS result', player, newState(), ITEMS)).epoch),
    logOut: (player) =>
      one(
        'UPDATE heroes SET state = $3 WHERE id = $1 AND epoch = $2',
        player,
        epochs.get(player),
        newState(),
      ),
    moves: {
      insert,
      insertSaved: insert,
      take: moving('shift($1, $2, $3, $1, $4, $5, false)'),
      buy: moving(
        `shift($1, $2, $1, '${PRICE.storage}', '${PRICE.item}', ${PRICE.amount}, true), shift($1, $2, $3, $1, $4, $5, true)`,
      ),
    },
    async stock(rows) {
      await pool.query(SCHEMA)
      await one(
        'INSERT INTO stock SELECT * FROM json_to_recordset($1) AS given (storage text, item text, amount bigint)',
        JSON.stringify(rows),
      )
    },
    count: async () => Number(await one('SELECT sum(n) AS result FROM stock')),
  }
}
