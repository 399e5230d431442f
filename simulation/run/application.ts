import type { WithdrawalCase } from '../../src/items/withdrawals/withdrawal.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { type Run, textOf } from './run.js'

/** Time until a game server has taken the items back from its player. */
const TAKE_BACK_MS = { least: 10, most: 4_000 } as const
/**
 * Share of players that cannot be found. Their compensations stay unacknowledged, and the node reports them at every
 * start.
 */
const UNFOUND_SHARE = 0.6
/** Time between two checks of the operator for parked conflicts. */
const OPERATOR_MS = 1_500

/**
 * What a game server does apart from its operations. It receives the outcomes of its withdrawals, takes compensated
 * items back and acknowledges them. The operator, who decides parked conflicts, is simulated here too.
 */
export function attachApplication(run: Run, server: Server<MeshNode>, node: MeshNode): void {
  const { generation } = server
  const told = new Set<string>()
  run.withdrawals.told.set(`${server.number} ${generation}`, told)
  node.on('settled', (withdrawal) => heardSettled(run, server, withdrawal))
  node.on('compensated', (withdrawal) => {
    told.add(withdrawal.id)
    heardCompensated(run, server, node, withdrawal)
  })
  const decide = () => {
    run.cluster.after(OPERATOR_MS, () => {
      if (server.generation !== generation || run.over) return
      run.cluster.within(server, (running) => decideParked(run, server, running))
      decide()
    })
  }
  if (run.options.resolvers[server.number] === 'manual') decide()
}

/** An outcome is final (W10), unless a lost disk contained it. */
function heardSettled(run: Run, server: Server<MeshNode>, { id, state }: WithdrawalCase): void {
  const before = run.withdrawals.settled.get(id)
  run.withdrawals.settled.set(id, { state, server: server.number, atUs: run.nowUs })
  if (before !== undefined) run.checked('W10')
  if (before === undefined || before.state === state) return
  if (run.ledger.hasLostSince(before.server, before.atUs)) return
  if (isRetired(run, server.number) || isRetired(run, before.server)) return
  run.fail('W10', `withdrawal ${id} was reported as ${before.state}, and now ${state}`, server.number)
}

/** What it has not sent counts as lost, although it may not know that yet. */
function isRetired({ cluster: { servers } }: Run, server: number): boolean {
  const { name, node: own } = servers[server]!
  return servers.some(({ node }) => {
    const gone = node && coreOf(node).durableState.partitions.gone
    return own ? gone?.has(own.status().replica) : gone?.fenced.has(name)
  })
}

function heardCompensated(
  run: Run,
  server: Server<MeshNode>,
  node: MeshNode,
  { id, scope, serverId }: WithdrawalCase,
): void {
  if (serverId !== run.serverId(server.number))
    run.fail('W5', `${server.name} reports the compensation of ${id} by ${serverId}`, server.number)
  const { acknowledged } = run.withdrawals
  const before = acknowledged.get(id)
  // A process on another copy of the disk may have got the acknowledgement: this one learns of it from its peers.
  const isNews =
    before?.server !== server.number && node.withdrawals.compensations().some((one) => one.id === id)
  if (
    before?.durableUs !== undefined &&
    !isNews &&
    !run.ledger.hasLostSince(server.number, before.durableUs)
  ) {
    run.fail('W11', `${server.name} reports ${id} again, which was acknowledged`, server.number)
  }
  // A workload that names scopes takes the items out of its own saved state.
  if (scope !== undefined) return
  const draw = run.cluster.kernel.random.fork(`take-back-${id}`)
  if (before !== undefined || draw.chance(UNFOUND_SHARE)) return
  run.cluster.after(draw.integer(TAKE_BACK_MS.least, TAKE_BACK_MS.most), () => {
    run.cluster.within(server, (node) => acknowledge(run, server, node, id))
  })
}

/** An operator acknowledges the compensations of the players that were never found, as a backup's verdict asks. */
export function acknowledgeCompensations(run: Run, server: Server<MeshNode>): void {
  run.cluster.within(server, (node) => {
    for (const { id, scope } of node.withdrawals.compensations())
      if (scope === undefined) acknowledge(run, server, node, id)
  })
}

function acknowledge(run: Run, server: Server<MeshNode>, node: MeshNode, id: string): void {
  try {
    if (!node.withdrawals.acknowledge(id)) return
  } catch {
    // The disk is full, or the node stops: the node will report the compensation again.
    return
  }
  const entry = { server: server.number, durableUs: undefined as number | undefined }
  run.withdrawals.acknowledged.set(id, entry)
  node.flush().then(
    () => {
      entry.durableUs = run.nowUs
    },
    () => undefined,
  )
}

function decideParked(run: Run, server: Server<MeshNode>, node: MeshNode): void {
  for (const { id } of node.withdrawals.conflicts()) {
    try {
      node.withdrawals.resolve(
        id,
        run.cluster.kernel.random.fork(`decide-${id}`).chance(0.3) ? 'keep' : 'compensate',
      )
    } catch (error) {
      const code = (error as { code?: unknown }).code
      if (
        code === 'NOT_RUNNING' ||
        code === 'DISK_FULL' ||
        code === 'JOURNAL_FAILED' ||
        code === 'OVERLOADED'
      )
        continue
      run.fail('O2', `decision about ${id} refused: ${textOf(error)}`, server.number)
    }
  }
}
