import { type KyselyPlugin, sql } from 'kysely'

/** The driver reads answers as text, in which PostgreSQL writes each byte as two digits. Base64 is a third shorter. */
export const BYTES_AS_BASE64 = sql<Uint8Array>`encode(${sql.ref('bytes')}, 'base64')`

/** Gives `BYTES_AS_BASE64` the type that it claims. */
export const decodeBase64Bytes: KyselyPlugin = {
  transformQuery: ({ node }) => node,
  async transformResult({ result }) {
    for (const row of result.rows)
      if (typeof row.bytes === 'string') row.bytes = Buffer.from(row.bytes, 'base64')
    return result
  },
}
