import { folderSaves } from '../../src/save-stores/folder-saves.js'
import { mariadbSaves } from '../../src/save-stores/mariadb-saves.js'
import { postgresSaves } from '../../src/save-stores/postgres-saves.js'
import { saveStoreProcess } from '../../src/testing/save-store-process.js'

await saveStoreProcess(async (place, id) => {
  const { folder, mariadb, postgres, table } = JSON.parse(place)
  if (postgres) return postgresSaves(new (await import('pg')).default.Pool(postgres), table).of(id)
  if (mariadb) return mariadbSaves((await import('mysql2/promise')).createPool(mariadb), table).of(id)
  return folderSaves(folder).of(id)
})
