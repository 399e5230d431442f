/** Plays one case with a process for each server, real sockets and real files. The saves stay in each server's memory. */
import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { MeshNodeOptions } from '../../../src/index.js'
import { natsProgram, redisProgram } from '../../../src/platform/database-programs.js'
import { freePort } from '../../../src/platform/free-port.js'
import { cpuMsOf } from '../busy-database-cpu.js'
import { Child } from '../child.js'
import { Workplace } from '../workplace.js'
import type { RealServerChild } from './real-server.js'
import { type Case, hasHubs, KEEPERS, type Outcome, serverIdsOf } from './setup.js'

const OVERLAY_SETTLES_MS = 12_000

export async function playOnProcesses(setup: Case): Promise<Outcome> {
  const workplace = await Workplace.create()
  await using _ = { [Symbol.asyncDispose]: () => workplace.close() }
  const backend = await startBackend(workplace, setup)
  const secret = Uint8Array.from(randomBytes(32))
  const [servers, peers]: [Child<RealServerChild>[], string[]] = [[], []]
  for (const [number, id] of serverIdsOf(setup).entries()) {
    const server = Child.start<RealServerChild>(workplace, new URL(import.meta.resolve('./real-server.js')))
    const ofLinks = { listen: { host: '127.0.0.1', port: 0 }, peers, found: number === 0 }
    const place = { secret, dataDir: await workplace.directory(id), ...(backend?.options ?? ofLinks) }
    const address = await server.ask('start', { setup, number, place })
    if (number < KEEPERS) peers.push(address)
    servers.push(server)
  }
  const onAll = <Result>(ask: (server: Child<RealServerChild>) => Promise<Result>) =>
    Promise.all(servers.map(ask))
  if (!backend && hasHubs(setup)) await sleep(OVERLAY_SETTLES_MS)
  await onAll((server) => server.ask('stock'))
  await onAll((server) => server.ask('begin'))
  const [beganMs, backendMs] = [performance.now(), backend?.cpuMs()]
  const played = await onAll((server) => server.ask('play'))
  const backendCpu =
    backendMs === undefined ? undefined : (backend!.cpuMs()! - backendMs) / (performance.now() - beganMs)
  await onAll((server) => server.ask('end'))
  if (new Set(await onAll((server) => server.ask('stored'))).size !== 1)
    throw new Error('the servers disagree at the end')
  return {
    usage: played.map(({ usage }) => usage),
    pace: played.reduce((sum, { pace }) => sum + pace, 0) / played.length,
    seenMs: played.flatMap(({ seenMs }) => seenMs),
    savedMs: played.flatMap(({ savedMs }) => savedMs),
    backendCpu,
  }
}

async function startBackend(workplace: Workplace, { system }: Case) {
  if (system !== 'redis' && system !== 'nats') return undefined
  const [directory, port] = [await workplace.directory(system), await freePort()]
  const program =
    system === 'redis'
      ? redisProgram(directory, port, ['--appendonly', 'yes', '--appendfsync', 'everysec'])
      : natsProgram(directory, port)
  workplace.onClose(() => program.kill())
  await program.start()
  const options: Partial<MeshNodeOptions> = {
    backend: { type: system, url: `${system}://127.0.0.1:${port}` },
  }
  const [pid] = await program.processes()
  return { options, cpuMs: () => cpuMsOf(pid!) }
}
