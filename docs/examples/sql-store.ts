import { log } from 'node:console'
import { createPool } from 'mysql2/promise'
import pg from 'pg'
import { mariadbSaves, postgresSaves, type SaveStores, saveFile } from 'silo-mesh/server'

export function onPostgres(url: string) {
  const pool = new pg.Pool({ connectionString: url })
  pool.on('error', log) // Without a listener, pg ends the process when an idle connection drops.
  const players = postgresSaves(pool, 'player_saves')
  return { pool, players }
}

export function onMariadb(url: string) {
  const pool = createPool(url) // From mysql2/promise, or from mysql2.
  const players = mariadbSaves(pool, 'player_saves')
  return { pool, players }
}

export function chunksBesidePlayers(pool: pg.Pool) {
  const chunks = postgresSaves(pool, 'chunk_saves')
  return chunks
}

export function movedFromFiles(players: SaveStores, id: string) {
  const store = players.of(id, { from: saveFile(`data/players/${encodeURIComponent(id)}.json`) })
  return store
}
