import type { Pool } from 'pg'
import type { SaveStore } from 'silo-mesh'

export const CREATE_TABLE = 'CREATE TABLE saves (id text PRIMARY KEY, state text NOT NULL, mark text)'

export function saveRow<State>(pool: Pool, id: string): SaveStore<State> {
  return {
    comparesAndSwaps: true,
    async read() {
      const [row] = (await pool.query('SELECT state, mark FROM saves WHERE id = $1', [id])).rows
      return row && { state: JSON.parse(row.state), mark: row.mark }
    },
    async write({ state, mark }, { replaces }) {
      const values = [id, JSON.stringify(state), mark]
      const { rowCount } = await pool.query(
        `INSERT INTO saves (id, state, mark) VALUES ($1, $2, $3)
         ON CONFLICT (id) DO UPDATE SET state = $2, mark = $3 WHERE saves.mark IS NOT DISTINCT FROM $4`,
        [...values, replaces],
      )
      if (rowCount !== 1) throw new Error(`another server has replaced the save of ${id}`)
    },
  }
}
