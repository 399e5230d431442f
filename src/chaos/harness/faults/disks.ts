import { ProcessFailure } from '../../../platform/forked-program.js'
import { copyTree, emptyDirectory, flipMiddleByte } from '../../../platform/temporary-directory.js'
import type { DiskCondition } from '../../servers/faulty-disk.js'
import type { ChaosServer } from '../chaos-server.js'
import type { FaultRecipe } from '../scripted-fault.js'
import type { Stage } from '../stage.js'
import { split } from './network.js'
import { onRunning } from './processes.js'
import { list, seen, sum } from './words.js'

/** A server that loses this file loses its identity as well. */
const KEY_FILE = 'server.key'

export function loseDisk(stage: Stage, name: string): FaultRecipe {
  return changeDisk(stage, `${name} has lost its disk`, name, wipe)
}

export function restoreDisk(stage: Stage, name: string, backup: string | undefined): FaultRecipe {
  if (backup === undefined) throw new ProcessFailure(`there is no backup of ${name}: call backUp before`)
  return changeDisk(stage, `the disk of ${name} is put back from a backup`, name, async ({ dataDir }) => {
    await copyTree(backup, dataDir)
    return ['an older state']
  })
}

/** The server must refuse to start. Its operator then does what the message says, and empties the directory. */
export function flipByte(stage: Stage, name: string): FaultRecipe {
  return changeDisk(stage, `a byte in the journal of ${name} is flipped`, name, async (server) => {
    const file = (await stage.environment.disk.list(server.dataDir)).findLast((each) =>
      each.startsWith('journal-'),
    )
    const offset = await flipMiddleByte(`${server.dataDir}/${file}`)
    const refusal = await server.start({ isToRepeat: false }).then(() => '', String)
    await server.kill()
    return refusal.includes('JournalDamaged')
      ? [`byte ${offset} was noticed at the start`, ...(await wipe(server))]
      : []
  })
}

/** Asks all running servers, since only one on the side of the majority can retire another. */
export function retire(stage: Stage, name: string): FaultRecipe {
  return changeDisk(stage, `${name} is lost and retired`, name, async (server) => {
    await stage.until(`the retirement of ${name}`, async () =>
      (await Promise.all(stage.awake.map((other) => other.call('retire', name)))).includes(true),
    )
    return wipe(server)
  })
}

export function tearWrite(stage: Stage, name: string): FaultRecipe {
  const server = stage.server(name)
  const begin = async () => {
    const bytes = await server.call('tear', undefined)
    await server.kill()
    return async () => {
      await server.resume()
      return seen(bytes, 'bytes of a write reached the disk')
    }
  }
  return { title: `${name} dies in the middle of a write`, servers: [name], down: [name], begin }
}

export function troubleDisks(
  stage: Stage,
  servers: readonly string[],
  condition: 'slow' | 'full',
): FaultRecipe {
  const set = (to: DiskCondition) =>
    onRunning(stage, servers, (server) => {
      server.isStalled = to === 'full'
      return server.call('disk', to)
    })
  const begin = async () => {
    await set(condition)
    return async () => {
      const writes = sum(await set('good'))
      await stage.until('a journal that takes writes', async () =>
        (await onRunning(stage, servers, (server) => server.call('state', undefined))).every(
          ({ takesWrites }) => takesWrites,
        ),
      )
      return seen(writes, `writes met a ${condition} disk`)
    }
  }
  return {
    title: `the disk of ${list(servers)} is ${condition}`,
    servers,
    down: condition === 'full' ? servers : [],
    isDiskFull: condition === 'full',
    begin,
  }
}

/** The original and its clone meet different halves. The clone stops before the network heals, and the original reclaims its items. */
export function clone(stage: Stage, name: string, others: readonly string[]): FaultRecipe {
  const original = stage.server(name)
  const servers = [...stage.servers.keys()]
  const sides = [servers.filter((each) => !others.includes(each)), others] as const
  const begin = async () => {
    const twin = await stage.addClone(name, others)
    await original.copyTo(twin.dataDir)
    const heal = await split(stage, ...sides).begin()
    await twin.resume()
    return async () => {
      await twin.call('rest', undefined)
      await stage.until('the deposits of the clone in its half', async () => {
        const { numberingHeld, replica, vector } = await twin.call('state', undefined)
        const other = await stage.server(others[0]!).call('state', undefined)
        return !numberingHeld && vector[replica] !== undefined && other.vector[replica] === vector[replica]
      })
      const { replica } = await twin.call('state', undefined)
      await twin.stop()
      await heal()
      await stage.until(
        'the reclaim by the original',
        async () =>
          (await original.call('state', undefined)).replica > replica && original.call('reclaim', undefined),
      )
      return seen(twin.operations, 'deposits through the clone')
    }
  }
  return { title: `a clone of ${name} runs with ${list(others)}`, servers, sides, cloned: name, begin }
}

async function wipe({ dataDir }: ChaosServer): Promise<string[]> {
  return seen(await emptyDirectory(dataDir, [KEY_FILE]), 'files were lost')
}

function changeDisk(
  stage: Stage,
  title: string,
  name: string,
  change: (server: ChaosServer) => Promise<string[]>,
): FaultRecipe {
  const server = stage.server(name)
  const begin = async () => {
    await server.kill()
    const effects = await change(server)
    return async () => {
      await server.resume({ isToRepeat: false })
      return effects
    }
  }
  const servers = [name]
  return { title, servers, down: servers, lostDisk: servers, begin }
}
