import { pause } from '../../../base/util/deadline.js'
import { openMariadb, openPostgres } from '../../players/database-pools.js'
import type { StoreCondition } from '../../players/store-faults.js'
import type { ChaosBackend } from '../chaos-backend.js'
import { DATABASE } from '../links.js'
import type { FaultRecipe } from '../scripted-fault.js'
import type { Stage } from '../stage.js'
import { seen, sum } from './words.js'

/** Every statement that carries a save has this key of the envelope, and no query does. */
const PART_OF_A_SAVE = 'siloMeshSave'
const HEAD_START_MS = 200

type Trouble = Exclude<StoreCondition, 'good'>
type Mend = () => unknown

export function troubleStore(stage: Stage, trouble: Trouble): FaultRecipe {
  const { database } = stage
  const set = (condition: StoreCondition) =>
    Promise.all(stage.awake.map((server) => server.call('store', condition)))
  const begin = async () => {
    const mend = database && (await DATABASE_TROUBLES[trouble](stage, database))
    await set(trouble)
    return async () => {
      const calls = sum(await set('good'))
      await mend?.()
      return seen(calls, 'reads and writes of saves met it')
    }
  }
  return { title: `the store of saves is ${trouble}`, servers: [...stage.servers.keys()], begin }
}

const DATABASE_TROUBLES: Readonly<Record<Trouble, (stage: Stage, database: ChaosBackend) => Promise<Mend>>> =
  {
    /** Reads are answered, while saves wait for the end of the fault, even if their process has died by then. */
    async slow({ crashes, environment, network, servers }) {
      const hold = (names: readonly string[], text: string | undefined) => {
        for (const lane of network.between(names, [DATABASE])) lane.holdBack(text)
      }
      hold([...servers.keys()], PART_OF_A_SAVE)
      return async () => {
        // The saves of a dead process are the oldest, so they arrive first.
        hold(
          crashes.map(({ server }) => server),
          undefined,
        )
        await pause(environment.scheduler, HEAD_START_MS)
        hold([...servers.keys()], undefined)
      }
    },

    /** The connections that exist stay silent for good, as behind a firewall that has forgotten them. New ones wait for the end. */
    async silent(stage) {
      const { network, servers } = stage
      await fillPools(stage)
      const heals = network.between([...servers.keys()], [DATABASE]).map((lane) => lane.cut())
      network.forget(DATABASE)
      return () => {
        for (const heal of heals) heal()
      }
    },

    /** The connections that are opened meanwhile stay read-only for good, as those to the former primary do after a failover. */
    async 'read-only'(stage, database) {
      await setReadOnly(database, true)
      stage.network.reset([...stage.servers.keys()], [DATABASE])
      return async () => {
        await fillPools(stage)
        await setReadOnly(database, false)
      }
    },

    async away(_, database) {
      await database.kill()
      return () => database.start()
    },
  }

/** A pool with room for a new connection would get past useless ones by chance. */
async function fillPools({ awake }: Stage): Promise<void> {
  await Promise.all(awake.map((server) => server.call('fillPool', undefined)))
}

/** Sets the default of new connections. */
async function setReadOnly({ settings }: ChaosBackend, isReadOnly: boolean): Promise<void> {
  const url = String(settings.url)
  if (settings.type === 'postgres') {
    const pool = await openPostgres(url)
    const alter = `ALTER ROLE CURRENT_USER SET default_transaction_read_only = ${isReadOnly}`
    await pool.query(`BEGIN READ WRITE; ${alter}; COMMIT`).finally(() => pool.end())
  } else {
    const pool = await openMariadb(url)
    await pool.query(`SET GLOBAL TRANSACTION READ ${isReadOnly ? 'ONLY' : 'WRITE'}`).finally(() => pool.end())
  }
}
